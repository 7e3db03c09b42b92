# The step that uses ace web in a real browser.

need_browser() {
  [ "$(go env GOHOSTOS)" = linux ] || return 0
  local program
  for program in chromium nginx openssl unshare ip tmux; do
    PATH=$PATH:/usr/sbin have "$program" || apt_install chromium fonts-dejavu-core nginx-light openssl util-linux iproute2 tmux ||
      fail "needs $program: install the packages chromium, nginx-light, openssl, iproute2 and tmux"
  done
}

web_tests() {
  [ "$(go env GOHOSTOS)" = linux ] || skip 'the browser runs only in Linux namespaces'
  need_browser
  need_node
  local as_root=()
  [ $EUID -eq 0 ] || as_root=(--map-root-user)
  unshare "${as_root[@]}" --net --pid --fork --mount-proc true || skip 'the browser test needs network and PID namespaces'
  cp -R .ci/web "$WORK/web"
  (cd "$WORK/web" && npm ci --ignore-scripts --no-audit --no-fund)
  [ -x "$ACE" ] || go build -o "$ACE" ./cmd/ace
  "$WORK/web/run" phone.mjs "$ACE"
  "$WORK/web/run" replies.mjs "$ACE"
}
