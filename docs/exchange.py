#!/usr/bin/env python3
"""Run the exchange of team.md with the real program, and draw it as a picture.

    make build && docs/exchange.py    # rewrites docs/exchange.svg

The script starts a relay on loopback and gives each member a temporary home.
"""

import argparse
import contextlib
import html
import os
import pty
import re
import socket
import subprocess
import tempfile

CELL_WIDTH, LINE_HEIGHT, MARGIN, COLUMNS = 9, 21, 16, 76
BACKGROUND, PANE, TEXT, DIM, PROOF = "#11131a", "#1b1e28", "#d8dee9", "#8b93a7", "#a3d68c"
PROMPTS = {"ann": "#82aaff", "bot": "#ffc777"}
HANDLER = """ace listen --exec -- sh -c 'ace reply "$ACE_MESSAGE_ID" < status'"""

Pane = tuple[str, list[str]]


class Team:
    """Runs commands as the members, and stops the background ones on exit."""

    def __init__(self, ace: str, stack: contextlib.ExitStack) -> None:
        self.stack = stack
        self.top = stack.enter_context(tempfile.TemporaryDirectory())
        os.symlink(os.path.abspath(ace), self.top + "/ace")

    def spawn(self, member: str, command: str, output: int) -> subprocess.Popen[str]:
        home = f"{self.top}/{member}.home"
        os.makedirs(home, exist_ok=True)
        env = {
            "PATH": f"{self.top}:{os.environ['PATH']}",
            "HOME": home,
            "LANG": "C.UTF-8",
            "TERM": "dumb",
            "NO_COLOR": "1",
        }
        return subprocess.Popen(
            ["sh", "-c", "exec " + command],
            cwd=home,
            env=env,
            encoding="utf-8",
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
        )

    def start(self, member: str, command: str, ready: str) -> tuple[subprocess.Popen[str], str]:
        """Start a command, and return its process and its first line that contains ready."""
        process = self.stack.enter_context(self.spawn(member, command, subprocess.PIPE))
        self.stack.callback(process.terminate)
        seen: list[str] = []
        for line in process.stdout or ():
            if ready in line:
                return process, line.strip()
            seen.append(line)
        raise SystemExit(f"{command} failed:\n{''.join(seen)}")

    def run(self, member: str, command: str) -> list[str]:
        """Run a command on a terminal, and return its prompt line and output."""
        ours, theirs = pty.openpty()
        process = self.spawn(member, command, theirs)
        os.close(theirs)
        output = b""
        with contextlib.suppress(OSError):  # Linux reports a closed terminal as EIO
            while data := os.read(ours, 4096):
                output += data
        os.close(ours)
        if process.wait() != 0:
            raise SystemExit(f"{command} failed:\n{output.decode()}")
        return [f"{member}$ {command}", *output.decode().splitlines()]


def free_port() -> int:
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return int(s.getsockname()[1])


def exchange(team: Team) -> list[Pane]:
    """Return the panes of the picture, each as a title and its lines."""
    team.start(
        "ann",
        f"ace relay serve --self-signed 127.0.0.1:{free_port()} --registration closed",
        "is ready",
    )
    create, link = team.start(
        "ann", "ace room create team --invite 2 --display-name ann --yes", "/join#"
    )
    for member in ("bot", "bob"):
        team.run(member, f"ace join '{link}' --display-name {member} --yes")
    create.wait()
    team.run("bot", "echo 'Build 412 passed.' > status")
    team.start("bot", HANDLER, "listening as")
    question = team.run("ann", 'ace ask team "@bot Is the build green?"')
    team.run("bob", "ace room read team")
    transcript = team.run("ann", "ace room read team")
    return [
        ("Carol's build server", ["bot$ " + HANDLER]),
        ("Ann's laptop", [*question, "", *transcript]),
    ]


def markup(line: str) -> str:
    """Colour the prompt and the proof of delivery."""
    line = html.escape(line, quote=False)
    line = re.sub(
        r"^(ann|bot)\$",
        lambda m: f'<tspan fill="{PROMPTS[m[1]]}" font-weight="bold">{m[0]}</tspan>',
        line,
    )
    return re.sub(
        r"delivered to \d+ of \d+",
        lambda m: f'<tspan fill="{PROOF}" font-weight="bold">{m[0]}</tspan>',
        line,
    )


def to_svg(panes: list[Pane]) -> str:
    width = COLUMNS * CELL_WIDTH + 4 * MARGIN
    parts: list[str] = []
    y = MARGIN
    for title, lines in panes:
        height = (len(lines) + 1) * LINE_HEIGHT + MARGIN + 4
        parts.append(
            f'<rect x="{MARGIN}" y="{y}" width="{width - 2 * MARGIN}" '
            f'height="{height}" rx="6" fill="{PANE}"/>'
        )
        parts.append(
            f'<text x="{2 * MARGIN}" y="{y + LINE_HEIGHT}" '
            f'fill="{DIM}" font-size="12">{html.escape(title)}</text>'
        )
        for row, line in enumerate(lines, 2):
            if line:
                parts.append(
                    f'<text x="{2 * MARGIN}" y="{y + row * LINE_HEIGHT + 4}" '
                    f'xml:space="preserve">{markup(line)}</text>'
                )
        y += height + MARGIN
    return "\n".join(
        [
            f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{y}" '
            f'viewBox="0 0 {width} {y}" fill="{TEXT}"'
            ' font-family="DejaVu Sans Mono, Menlo, Consolas, monospace" font-size="15">',
            f'<rect width="100%" height="100%" rx="8" fill="{BACKGROUND}"/>',
            *parts,
            "</svg>\n",
        ]
    )


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--ace", default="./ace")
    parser.add_argument("--out", default="docs/exchange.svg")
    args = parser.parse_args()
    with contextlib.ExitStack() as stack:
        panes = exchange(Team(args.ace, stack))
    with open(args.out, "w", encoding="utf-8") as out:
        out.write(to_svg(panes))


if __name__ == "__main__":
    main()
