package mesh

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/ipv4"
)

// namespaceRole is set in the copies of the test binary that run in their own network
// namespaces. Discovery must never run on the machine's real interfaces.
const namespaceRole = "ACE_TEST_MESH_NAMESPACE"

const namespaceSkip = "no virtual network: "

func inNamespace(t *testing.T, role string, flags uintptr) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), must(os.Executable()), "-test.run=^TestDiscovery$", "-test.v", "-test.timeout=1m")
	cmd.Env = append(os.Environ(), namespaceRole+"="+role)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: flags, Pdeathsig: syscall.SIGKILL}
	return cmd
}

// Two namespaces are joined by a veth pair, without a default route. Each has a node with
// no configured address.
func TestDiscovery(t *testing.T) {
	switch os.Getenv(namespaceRole) {
	case "first":
		discoverFromFirst(t)
	case "second":
		discoverFromSecond(t)
	default:
		t.Parallel()
		cmd := inNamespace(t, "first", syscall.CLONE_NEWUSER|syscall.CLONE_NEWNET)
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
		out, err := cmd.CombinedOutput()
		switch {
		case cmd.Process == nil:
			t.Skipf("cannot create a network namespace: %v", err)
		case strings.Contains(string(out), namespaceSkip):
			t.Skipf("%s", out)
		case err != nil:
			t.Fatalf("%v\n%s", err, out)
		}
	}
}

// requireIsolation ends the test unless its namespace is new.
func requireIsolation(t *testing.T) {
	for _, iface := range must(net.Interfaces()) {
		if iface.Flags&net.FlagUp != 0 {
			t.Skipf("%s%s is already up", namespaceSkip, iface.Name)
		}
	}
}

func ip(t *testing.T, commands ...string) {
	for _, command := range commands {
		if out, err := exec.Command("ip", strings.Fields(command)...).CombinedOutput(); err != nil {
			t.Skipf("%sip %s: %v %s", namespaceSkip, command, err, out)
		}
	}
}

func discoverer(t *testing.T) *device {
	d := newWorld(t).newDevice()
	d.options.Config.Discover = true
	return d.start()
}

func discoverFromFirst(t *testing.T) {
	requireIsolation(t)
	second := inNamespace(t, "second", syscall.CLONE_NEWNET)
	toSecond, fromSecond := must(second.StdinPipe()), bufio.NewScanner(must(second.StdoutPipe()))
	if err := second.Start(); err != nil {
		t.Skipf("%s%v", namespaceSkip, err)
	}
	defer second.Wait()
	defer toSecond.Close()
	ip(t, fmt.Sprint("link add first type veth peer name second netns ", second.Process.Pid),
		"address add 192.0.2.1/24 dev first", "link set first up", "link set lo up",
		"link add office type veth peer name office2", "address add 203.0.113.1/24 dev office", "link set office up", "link set office2 up",
		"route add 198.51.100.9 via 192.0.2.2")
	checkBindFailureIsReported(t)
	fmt.Fprintln(toSecond)
	var neighbour string
	for neighbour == "" && fromSecond.Scan() {
		t.Log(fromSecond.Text())
		_, neighbour, _ = strings.Cut(fromSecond.Text(), "running as ")
	}
	if neighbour == "" {
		t.Fatal("the second node did not start")
	}

	silent := newWorld(t).newDevice()
	silent.options.Config.Listen = []string{"0.0.0.0:0"}
	silent.start()
	d := discoverer(t)
	for d.node.Neighbour(neighbour) == nil {
		time.Sleep(10 * time.Millisecond)
	}
	want(t, "links of a node without discovery", silent.node.Status().Links.Up, 0)

	answers := map[netip.Addr]string{}
	for len(answers) < 2 {
		if err := query(t.Context(), lan{*must(net.InterfaceByName("first")), testNetwork}, func(from netip.Addr, answer []byte) { answers[from] = string(answer) }); err != nil {
			t.Fatal(err)
		}
	}
	for _, answer := range answers {
		for _, secret := range []string{"ace:", d.id[11:19], neighbour[11:19]} {
			if strings.Contains(answer, secret) {
				t.Errorf("the announcement %q contains %q", answer, secret)
			}
		}
	}

	fmt.Fprintln(toSecond)
	for fromSecond.Scan() {
		t.Log(fromSecond.Text())
	}
	if err := second.Wait(); err != nil {
		t.Errorf("the neighbour's checks failed: %v", err)
	}
}

func checkBindFailureIsReported(t *testing.T) {
	exclusive := must(net.ListenUDP("udp4", &net.UDPAddr{Port: mdnsPort}))
	defer exclusive.Close()
	var r responder
	defer r.stop()
	if err := r.follow(t.Context(), localNetworks()); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("with the port taken: %v", err)
	}
}

// checkAnswersOfFirst runs in the second namespace, which has no node on the mDNS port by now.
func checkAnswersOfFirst(t *testing.T) {
	first := netip.MustParseAddrPort("192.0.2.1:5353")
	listen := func(ip string) *net.UDPConn {
		conn := must(net.ListenUDP("udp4", &net.UDPAddr{IP: net.ParseIP(ip)}))
		t.Cleanup(func() { conn.Close() })
		must(conn.WriteToUDPAddrPort(must(question().Pack()), first))
		return conn
	}
	routed, near := listen("198.51.100.9"), listen("192.0.2.2")
	buffer := make([]byte, maxMDNSBytes)
	var m dns.Msg
	if err := m.Unpack(buffer[:must(near.Read(buffer))]); err != nil || strings.Contains(m.String(), "203.0.113.1") || !strings.Contains(m.String(), "192.0.2.1") {
		t.Errorf("a neighbour was told %s: %v", &m, err)
	}

	// A desktop firewall lets in only what is sent to the group.
	group := must(net.ListenMulticastUDP("udp4", must(net.InterfaceByName("second")), groupAddress()))
	defer group.Close()
	conn := ipv4.NewPacketConn(group)
	if err := conn.SetControlMessage(ipv4.FlagDst, true); err != nil {
		t.Fatal(err)
	}
	must(group.WriteToUDP(must(question().Pack()), groupAddress()))
	for {
		size, arrival, _, err := conn.ReadFrom(buffer)
		if err != nil || !arrival.Dst.IsMulticast() {
			t.Fatalf("a packet for %v: %v", arrival, err)
		}
		if _, ok := announcedAddress(testNetwork, first.Addr(), buffer[:size]); ok {
			break
		}
	}

	// Queries are answered in order, so an answer to the first would have arrived.
	routed.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
	if size, err := routed.Read(buffer); err == nil {
		t.Errorf("a routed host was told %q", buffer[:size])
	}
}

func discoverFromSecond(t *testing.T) {
	requireIsolation(t)
	input := bufio.NewScanner(os.Stdin)
	if !input.Scan() {
		return
	}
	ip(t, "address add 192.0.2.2/24 dev second", "link set second up", "link set lo up", "address add 198.51.100.9/32 dev lo")
	d := discoverer(t)
	for len(d.node.Status().Discovery.Networks) == 0 {
		time.Sleep(10 * time.Millisecond)
	}
	fmt.Println("running as", d.id)
	if input.Scan() { // the first has linked
		d.stop()
		checkAnswersOfFirst(t)
	}
}
