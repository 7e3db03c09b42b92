package meshctl

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/mesh/custody"
	"github.com/ace-toolkit/ace/internal/sys/unixsocket"
)

func TestCallThroughLongPath(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), strings.Repeat("d", unixsocket.MaxPath))
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	want := Request{Op: Offer, Packet: make([]byte, wire.MaxPacketBytes), Message: &custody.Message{Type: "ace:text:1", PublishedPrekey: true}}
	stop, err := Serve(dir, func(q Request) (Response, error) {
		if !reflect.DeepEqual(q, want) {
			t.Error("the request changed on the way")
		}
		return Response{Erased: custody.Erased{Entries: 2}}, fault.New(fault.StorageFailed, "disk")
	})
	if err != nil {
		t.Fatal(err)
	}
	if r, err := Call(t.Context(), dir, want); !errors.Is(err, fault.StorageFailed) || r.Erased.Entries != 2 {
		t.Errorf("got %+v, %v; want the result together with its error", r.Erased, err)
	}
	stop()
	if _, err := Call(t.Context(), dir, want); !errors.Is(err, ErrNotRunning) {
		t.Errorf("after stop: %v", err)
	}
}

func TestReadRequestRefuses(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"truncated":         `{"Op":"erase"`,
		"unknown selection": `{"Op":"erase","Selection":{"Recipient":"x"}}`,
		"oversized":         `{"Op":"show","Record":"` + strings.Repeat("a", maxRequest) + `"}`,
	} {
		if _, err := readRequest(strings.NewReader(text)); !errors.Is(err, fault.InvalidArgument) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzReadRequest(f *testing.F) {
	f.Add([]byte(`{"Op":"erase","Selection":{"Depositor":"x","Expired":true}}`))
	f.Add([]byte(`{"Op":"offer","Packet":"e30=","Message":{"Type":"ace:text:1"}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, err := readRequest(bytes.NewReader(data)); err != nil && !errors.Is(err, fault.InvalidArgument) {
			t.Fatalf("error without its code: %v", err)
		}
	})
}
