package relaycmd

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/relaysvc/relayconf"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

const (
	// addressFile, in the data folder of a relay, holds an [addressRecord]. The name is released.
	addressFile    = "self-signed.address"
	maxAddressFile = 64 << 10
	// addressInterval is how often a running relay reads the addresses of its machine.
	addressInterval = 15 * time.Second
	// moveNoticeSeconds is how long after a change of URL each start names the members' command.
	moveNoticeSeconds = 30 * 24 * 60 * 60
)

// addressRecord is what a relay remembers about its URL.
type addressRecord struct {
	URL string `json:"url"`
	// Interface last had the URL's address. It is "" if the address never was local, as
	// behind NAT or with a DNS name.
	Interface string `json:"interface,omitempty"`
	Previous  string `json:"previous,omitempty"` // the URL or host before ChangedAt
	ChangedAt int64  `json:"changed_at,omitempty"`
}

// readAddress returns the record in a data folder, which is zero before the first start.
func readAddress(data string) (r addressRecord) {
	if text, err := ownerfile.Read(filepath.Join(data, addressFile), maxAddressFile); err != nil || json.Unmarshal(text, &r) != nil {
		return addressRecord{}
	}
	return r
}

// localAddress is an IPv4 address of this machine.
type localAddress struct{ ip, device string }

func localAddresses() (list []localAddress, err error) {
	devices, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	for _, device := range devices {
		addresses, err := device.Addrs()
		if err != nil {
			return nil, err
		}
		for _, address := range addresses {
			if n, ok := address.(*net.IPNet); ok && n.IP.To4() != nil {
				list = append(list, localAddress{n.IP.String(), device.Name})
			}
		}
	}
	return list, nil
}

// addressWatch tells the operator what members run after the relay's URL has changed, and when
// the machine of a self-signed relay loses its address.
type addressWatch struct {
	warn        func(format string, args ...any)
	list        func() ([]localAddress, error)
	path        string
	flag        string // sets the URL
	fingerprint string
	record      addressRecord
	saved       addressRecord
	lost        bool
	offered     string // the address that the last warning suggested
}

// newAddressWatch must be called before the relay opens, because that replaces a certificate
// for another host.
func newAddressWatch(a *command.Invocation, l *relayconf.Loaded) *addressWatch {
	w := &addressWatch{warn: a.Warn, list: localAddresses, path: filepath.Join(l.Data, addressFile), flag: "--public-url"}
	if l.Origin("public_url") == relayconf.FromDefault { // it is derived from tls.self_signed
		w.flag = "--self-signed"
	}
	if l.SelfSigned == "" { // a proxy may have the address
		w.list = func() ([]localAddress, error) { return nil, nil }
	}
	w.load(l.PublicURL, a.Now())
	return w
}

// load reads the record. Without one, as after a restore, the certificate names the last host.
func (w *addressWatch) load(url string, now int64) {
	w.saved = readAddress(filepath.Dir(w.path))
	previous := w.saved.URL
	if previous == "" {
		previous = otherCertifiedHost(filepath.Join(filepath.Dir(w.path), relaydb.TLSCertFile), wire.RelayHost(url))
	}
	switch previous {
	case url:
		w.record = w.saved
	case "":
		w.record = addressRecord{URL: url}
	default:
		w.record = addressRecord{URL: url, Previous: previous, ChangedAt: now}
	}
}

// otherCertifiedHost returns the host of the certificate at path, unless that is valid for host.
func otherCertifiedHost(path, host string) string {
	text, _ := ownerfile.Read(path, maxAddressFile) // missing at the first start
	block, _ := pem.Decode(text)
	if block == nil {
		return ""
	}
	switch cert, err := x509.ParseCertificate(block.Bytes); {
	case err != nil || cert.VerifyHostname(host) == nil:
	case len(cert.IPAddresses) > 0:
		return cert.IPAddresses[0].String()
	case len(cert.DNSNames) > 0:
		return cert.DNSNames[0]
	}
	return ""
}

// check warns once if an address that was local is gone, and again if its replacement changes.
func (w *addressWatch) check() {
	addresses, err := w.list()
	if err != nil {
		return // nothing is known, so nothing is reported
	}
	host := wire.RelayHost(w.record.URL)
	if i := slices.IndexFunc(addresses, func(l localAddress) bool { return l.ip == host }); i >= 0 {
		if w.lost {
			w.warn("this machine has the relay's address %s again, so members do not need to move", host)
		}
		w.record.Interface, w.lost = addresses[i].device, false
		return
	}
	if w.record.Interface == "" {
		return
	}
	// Members may not reach another interface, so only the same one suggests an address.
	offered := "NEW-ADDRESS"
	addresses = slices.DeleteFunc(addresses, func(l localAddress) bool {
		return l.device != w.record.Interface || !net.ParseIP(l.ip).IsGlobalUnicast()
	})
	if len(addresses) == 1 {
		offered = addresses[0].ip
	}
	if w.lost && offered == w.offered {
		return
	}
	w.lost, w.offered = true, offered
	url := strings.Replace(w.record.URL, "://"+host, "://"+offered, 1)
	w.warn("this machine no longer has the relay's address %s on %s, so members cannot reach the relay. Restore that address, or restart the relay with %s %s; each member then runs: %s",
		host, w.record.Interface, w.flag, url, moveCommand(url, w.fingerprint))
}

// moveCommand returns what a member runs to use url. The fingerprint is "" unless the relay is self-signed.
func moveCommand(url, fingerprint string) string {
	return strings.TrimSuffix("ace identity move "+url+"#"+fingerprint, "#")
}

func moveNotice(previous, url, fingerprint string) string {
	return "the relay's address has changed from " + previous + "; each member who has not moved yet runs: " + moveCommand(url, fingerprint)
}

// started reports a recent change of URL and saves the record. Call it once the relay listens.
func (w *addressWatch) started(now int64) {
	if r := w.record; r.Previous != "" && now-r.ChangedAt < moveNoticeSeconds {
		w.warn("%s", moveNotice(r.Previous, r.URL, w.fingerprint))
	}
	w.save()
}

// save writes the record if it has changed. It reports a failure once.
func (w *addressWatch) save() {
	if w.record == w.saved {
		return
	}
	w.saved = w.record
	text, err := json.Marshal(w.record)
	if err == nil {
		err = ownerfile.Write(w.path, append(text, '\n'))
	}
	if err != nil {
		w.warn("cannot record the relay's address, so the next start may not notice a change: %v", err)
	}
}

// run checks the address until ctx is done.
func (w *addressWatch) run(ctx context.Context) {
	ticker := time.NewTicker(addressInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			w.check()
			w.save()
		}
	}
}
