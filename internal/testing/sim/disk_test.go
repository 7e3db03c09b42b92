package sim

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/ace-toolkit/ace/internal/testing/faultdisk"
)

// disk injects faults between a host's store and its files. It fails some
// writes, or kills the host at one and discards all later writes.
type disk struct {
	mu      sync.Mutex        // SQLite may write on other goroutines
	ops     int               // in this step
	written int               // total operations
	dieAt   int               // the operation before which the host dies, 0: none
	failAt  int               // the first operation that fails, 0: none
	fails   int               // how many operations fail from there
	code    int32             // what they fail with
	power   bool              // the death is a power cut, which loses unsynced data
	synced  map[string][]byte // file contents at the last sync, by name

	dead   atomic.Bool
	failed atomic.Bool // an operation failed in this step
}

func (d *disk) hook(w *world, op faultdisk.Op) int32 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dead.Load() {
		return faultdisk.WriteFailed
	}
	d.ops++
	d.written++
	switch {
	case d.dieAt > 0 && d.ops >= d.dieAt:
		w.note("   the host dies before operation %d of its disk, %s", d.ops, describe(op))
		w.count("died at " + describe(op))
		d.dead.Store(true)
		return faultdisk.WriteFailed
	case d.failAt > 0 && d.ops >= d.failAt && d.ops < d.failAt+d.fails:
		w.note("   operation %d of its disk fails, %s", d.ops, describe(op))
		w.count("failed at " + describe(op))
		d.failed.Store(true)
		return d.code
	}
	if d.power && op.Kind == faultdisk.Sync {
		d.note(op.Path)
	}
	return faultdisk.OK
}

// note records a file's current contents as durable.
func (d *disk) note(path string) {
	data, err := os.ReadFile(path)
	if err == nil {
		d.synced[filepath.Base(path)] = data
	}
}

// cutPower turns this step's death into a power cut. Data written before the
// step is durable.
func (h *host) cutPower() {
	h.disk.power, h.disk.synced = true, map[string][]byte{}
	for _, name := range files {
		h.disk.note(filepath.Join(h.dir, name))
	}
}

// files lists the files of a store.
var files = []string{"store.db", "store.db-wal"}

func describe(op faultdisk.Op) string {
	return fmt.Sprintf("%s of %s", op.Kind, filepath.Base(op.Path))
}

// chosenFrom is how many of a step's first disk operations a fault can hit. One
// attempt makes several dozen, because SQLite writes twice per page.
const chosenFrom = 60

// expose randomly chooses the faults that a host suffers during a step.
func (h *host) expose(weather weather) {
	h.disk.mu.Lock()
	defer h.disk.mu.Unlock()
	w := h.w
	d := h.disk
	d.ops, d.dieAt, d.failAt, d.fails, d.power = 0, 0, 0, 0, false
	d.failed.Store(false)
	h.requests, h.dieBefore, h.dieAfter = 0, 0, 0
	if w.chance(weather.death) {
		switch w.rand.IntN(4) {
		case 0:
			h.dieBefore = 1 + w.rand.IntN(5)
		case 1:
			h.dieAfter = 1 + w.rand.IntN(5)
		default:
			d.dieAt = 1 + w.rand.IntN(chosenFrom)
		}
		if w.chance(0.4) {
			h.cutPower()
		}
	}
	if w.chance(weather.disk) {
		d.failAt, d.fails = 1+w.rand.IntN(chosenFrom), 1+w.rand.IntN(4)
		codes := []int32{faultdisk.Full, faultdisk.WriteFailed, faultdisk.FsyncFailed}
		d.code = codes[w.rand.IntN(len(codes))]
	}
}

// shelter cancels the faults that expose scheduled.
func (h *host) shelter() {
	h.disk.mu.Lock()
	defer h.disk.mu.Unlock()
	h.disk.dieAt, h.disk.failAt = 0, 0
	h.dieBefore, h.dieAfter = 0, 0
}
