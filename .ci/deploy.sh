# The steps that test ace with its surroundings: the release files, a certificate
# authority and the system keyring.

PEBBLE=github.com/letsencrypt/pebble/v2/cmd/pebble@v2.10.3

need_image_tools() {
  [ "$(go env GOHOSTOS)" = linux ] || return 0
  have umoci || apt_install umoci || fail 'needs umoci: install the package umoci'
  have node || apt_install nodejs || fail 'needs Node.js'
}

check_release() {
  need_image_tools
  GOGC=off GOMEMLIMIT=2GiB .ci/dist-check # most of its time goes into compiling nfpm
}

# acme_tests runs Pebble and its DNS server on loopback. No request leaves the machine.
acme_tests() {
  GOBIN=$WORK/bin go install "$PEBBLE"
  ACE_TEST_PEBBLE=$WORK/bin/pebble record_failures go test -vet=off -parallel 3 -run Pebble ./internal/cli/relaycmd
}

need_keyring() {
  [ "$(go env GOHOSTOS)" = linux ] || return 0
  have gnome-keyring-daemon && have dbus-daemon && have dbus-send ||
    apt_install gnome-keyring dbus-daemon dbus-bin || fail 'needs the packages gnome-keyring, dbus-daemon and dbus-bin'
}

keyring_tests() {
  [ "$(go env GOHOSTOS)" = linux ] || skip 'the keyring tests need Linux'
  need_keyring
  ACE_TEST_KEYRING=1 record_failures go test -vet=off -run Keyring ./internal/cli/identitycmd
}

# can_run_private_systemd checks for what the test needs: a mount namespace, and a control
# group of its own that it can kill.
can_run_private_systemd() {
  [ $EUID -eq 0 ] && [ -x /usr/lib/systemd/systemd ] && have systemctl && have dbus-daemon && have unshare || return 1
  unshare --mount --cgroup sh -ec '
    mount -t tmpfs tmpfs /sys/fs/cgroup
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    group=$(mktemp -d /sys/fs/cgroup/ace-ci.XXXXXX)
    trap "rmdir $group" EXIT
    test -w "$group/cgroup.kill"' 2>/dev/null
}

systemd_tests() {
  can_run_private_systemd || skip 'the systemd test needs root, systemd, D-Bus, mount namespaces and cgroup v2'
  ACE_TEST_SYSTEMD=1 record_failures go test -vet=off -timeout 3m -run Systemd ./internal/cli/listencmd
}

# install_programs runs first, because apt cannot run concurrently.
install_programs() {
  need_image_tools
  need_keyring
  need_postgres
  need_browser
  need_proxy_tools
}
