#!/usr/bin/env python3
"""Take a screenshot of `ace demo --tui`.

    make build && docs/screenshot.py              # rewrites docs/tui.png
    docs/screenshot.py --theme light --size 80x24 --out /tmp/a.png 2 a

Further arguments are keys to press, as tmux names them. The script needs tmux,
rsvg-convert, pngquant and the font DejaVu Sans Mono.
"""

import argparse
import html
import os
import re
import subprocess
import tempfile
import time
import unicodedata

# A style maps the code of a colour sequence to its colour, or to "" for an attribute.
Style = dict[int, str]

CELL_WIDTH, CELL_HEIGHT, MARGIN = 9, 18, 12
TERMINAL_COLOURS = {"dark": ("#d8dee9", "#1b1e28"), "light": ("#24292f", "#ffffff")}
DEFAULT_KEYS = ["G", "k", "Enter", "r", "Thanks. Tag the release, I will watch the dashboards."]


def capture(args: argparse.Namespace, home: str) -> str:
    """Run the demo in a private tmux server and return its screen with colours."""
    env = {
        "PATH": os.environ["PATH"],
        "HOME": home,
        "TMPDIR": home,
        "LANG": "C.UTF-8",
        "COLORTERM": "truecolor",
    }

    def tmux(*words: str) -> str:
        command = ["tmux", "-S", home + "/tmux", "-f", "/dev/null", *words]
        return subprocess.run(
            command, env=env, check=True, stdout=subprocess.PIPE, encoding="utf-8"
        ).stdout

    ace = os.path.abspath(args.ace)
    subprocess.run(
        [ace, "-q", "config", "set", "tui.theme", args.theme],
        env=env,
        check=True,
        stdout=subprocess.DEVNULL,
    )
    columns, rows = args.size.split("x")
    tmux(
        "new-session",
        "-d",
        "-x",
        columns,
        "-y",
        rows,
        ace,
        "demo",
        "--tui",
        ";",
        "set",
        "remain-on-exit",
        "on",
    )
    try:
        deadline = time.monotonic() + 120
        while "● live" not in (screen := tmux("capture-pane", "-p")):
            if time.monotonic() > deadline or "Pane is dead" in screen:
                raise SystemExit("the TUI did not connect:\n" + screen)
            time.sleep(0.2)
        for key in args.keys:
            tmux("send-keys", key)
            time.sleep(0.7)
        time.sleep(1)
        return tmux("capture-pane", "-p", "-e", "-N")
    finally:
        tmux("kill-server")


def apply_sgr(style: Style, parameters: str) -> None:
    """Update style with the parameters of one colour sequence."""
    codes = [int(code or 0) for code in parameters.split(";")]
    while codes:
        code = codes.pop(0)
        if code == 0:
            style.clear()
        elif code in (38, 48):  # 38;2;R;G;B
            style[code], codes = "#" + bytes(codes[1:4]).hex(), codes[4:]
        elif code in (39, 49):
            style.pop(code - 1, None)
        else:
            style[code] = ""


def to_svg(screen: str, theme: str, columns: int, rows: int) -> str:
    """Draw each character in its own cell, as a terminal does."""
    default_ink, default_paper = TERMINAL_COLOURS[theme]
    backgrounds: list[str] = []
    glyphs: list[str] = []
    style: Style = {}
    for row, line in enumerate(screen.splitlines()):
        x, y = MARGIN, MARGIN + row * CELL_HEIGHT
        for parameters, char in re.findall(r"\x1b\[([0-9;]*)m|(.)", line):
            if not char:
                apply_sgr(style, parameters)
                continue
            ink, paper = style.get(38, default_ink), style.get(48, default_paper)
            if 7 in style:
                ink, paper = paper, ink
            width = CELL_WIDTH * (2 if unicodedata.east_asian_width(char) in "WF" else 1)
            font = ' font-weight="bold"' * (1 in style) + ' font-style="italic"' * (3 in style)
            font += ' text-decoration="underline"' * (4 in style)
            backgrounds.append(
                f'<rect x="{x}" y="{y}" width="{width}" height="{CELL_HEIGHT}" fill="{paper}"/>'
            )
            if char != " ":
                glyphs.append(
                    f'<text x="{x}" y="{y + 14}" fill="{ink}"{font}>{html.escape(char)}</text>'
                )
            x += width
    width, height = columns * CELL_WIDTH + 2 * MARGIN, rows * CELL_HEIGHT + 2 * MARGIN
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}"'
        ' shape-rendering="crispEdges" font-family="DejaVu Sans Mono" font-size="15">'
        f'<rect width="100%" height="100%" fill="{default_paper}"/>'
        + "".join(backgrounds + glyphs)
        + "</svg>"
    )


def write_png(svg: str, path: str) -> None:
    png = subprocess.run(
        ["rsvg-convert", "--zoom", "1.5"], input=svg.encode(), check=True, stdout=subprocess.PIPE
    ).stdout
    subprocess.run(
        ["pngquant", "--nofs", "--strip", "--force", "--output", path, "128", "-"],
        input=png,
        check=True,
    )


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--ace", default="./ace")
    parser.add_argument("--theme", choices=TERMINAL_COLOURS, default="dark")
    parser.add_argument("--size", default="136x36")
    parser.add_argument("--out", default="docs/tui.png")
    parser.add_argument("keys", nargs="*", default=DEFAULT_KEYS)
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as home:
        screen = capture(args, home)
    columns, rows = map(int, args.size.split("x"))
    write_png(to_svg(screen, args.theme, columns, rows), args.out)


if __name__ == "__main__":
    main()
