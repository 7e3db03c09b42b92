package store_test

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"flag"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ace-toolkit/ace/internal/testing/pgtest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc/internal/pgdb"
	"github.com/ace-toolkit/ace/relaysvc/internal/store"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// Run these with -benchtime=1x. Each reports a ratio within one run.
var (
	phase  = flag.Duration("phase", 2*time.Second, "duration of one benchmark phase")
	queued = flag.Int("queued", 1_000_000, "entries in BenchmarkPostgresInboxPage")
)

const (
	clients    = 32
	packetSize = 9400
)

// rate returns the calls per second of all clients. Each call gets a new packet.
func rate(b *testing.B, call func(client int, p relaydb.Packet) error) float64 {
	var calls atomic.Int64
	var all sync.WaitGroup
	start := time.Now()
	for client := range clients {
		all.Go(func() {
			p := packet(1, "")
			p.Raw = make([]byte, packetSize)
			rand.Read(p.Raw)
			for time.Since(start) < testsize.Bench(*phase, 20*time.Millisecond) {
				binary.BigEndian.PutUint64(p.Raw, uint64(calls.Add(1)))
				digest := sha256.Sum256(p.Raw)
				p.Digest = digest[:]
				if err := call(client, p); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	return float64(calls.Load()) / time.Since(start).Seconds()
}

func median(all []float64) float64 { slices.Sort(all); return all[len(all)/2] }

// BenchmarkPostgresEnqueue compares two instances with plain one-row inserts. The
// targets are 0.5 for many recipients and 0.4 for one.
func BenchmarkPostgresEnqueue(b *testing.B) {
	recipients := testsize.Bench(1000, 2)
	url := pgtest.Start(b).URL()
	dbs := []*pgdb.DB{openPostgres(b, url), openPostgres(b, url)}
	var ids []string
	for n := range recipients {
		register(b, dbs[0], n)
		ids = append(ids, aceID(n))
	}
	pgtest.Exec(b, url, "CREATE TABLE plain (id bigserial PRIMARY KEY, packet bytea)")
	var conns []*pgx.Conn
	for range clients {
		conns = append(conns, pgtest.Connect(b, url))
	}
	for _, db := range dbs {
		must(b, db.Start(ctx, "bench", ""))
	}
	send := func(spread int64) float64 {
		return rate(b, func(client int, p relaydb.Packet) error {
			p.To = ids[serial.Add(1)%spread]
			_, err := dbs[client%2].Enqueue(ctx, p, roomy)
			return err
		})
	}
	var plain, many, one []float64
	for range 5 {
		base := rate(b, func(client int, p relaydb.Packet) error {
			_, err := conns[client].Exec(ctx, "INSERT INTO plain (packet) VALUES ($1)", p.Raw)
			return err
		})
		plain, many, one = append(plain, base), append(many, send(int64(recipients))/base), append(one, send(1)/base)
	}
	b.ReportMetric(median(plain), "inserts/s")
	b.ReportMetric(median(many), "many/inserts")
	b.ReportMetric(median(one), "one/inserts")
}

// BenchmarkPostgresInboxPage compares one page in a full store with the same page
// in an otherwise empty one. The target is at most 1.2.
func BenchmarkPostgresInboxPage(b *testing.B) {
	server := pgtest.Start(b)
	empty, full := server.Schema(b), server.Schema(b)
	dbs := instances{openPostgres(b, empty), openPostgres(b, full)}
	for _, db := range dbs {
		register(b, db, 1)
		for n := range 100 {
			enqueue(b, db, 1, fmt.Sprintf("%0*d", packetSize, n))
		}
	}
	// A hundredth of the other entries is behind the page in the same queue.
	pgtest.Exec(b, full, fmt.Sprintf(`
INSERT INTO entries SELECT 1 + n %% 100, 1, 100 + n, %d, 8, false, NULL, '', sha256(int8send(n)), int8send(n) FROM generate_series(1::bigint, %d) n;
ANALYZE entries`, epoch+1000, testsize.Bench(*queued, 100)))
	read := func(db store.Store) float64 {
		return rate(b, func(int, relaydb.Packet) error {
			_, err := db.Entries(ctx, relaydb.Span{ACEID: aceID(1), Incarnation: 1, Entries: 100, Bytes: 1 << 22, Now: epoch}, func(relaydb.Entry) bool { return true })
			return err
		})
	}
	var ratios []float64
	for range 5 {
		ratios = append(ratios, read(dbs[0])/read(dbs[1]))
	}
	b.ReportMetric(median(ratios), "full/empty")
}

// BenchmarkPostgresTableSize sends and acknowledges for 20 phases, with autovacuum
// checking once per second. If the size levels off, late/early is about 1.
func BenchmarkPostgresTableSize(b *testing.B) {
	db := openPostgres(b, pgtest.Start(b, "autovacuum_naptime = 1s").URL())
	for n := range clients {
		register(b, db, n)
	}
	var sizes []int64
	for range 20 {
		rate(b, func(client int, p relaydb.Packet) error {
			p.To = aceID(client)
			if _, err := db.Enqueue(ctx, p, roomy); err != nil {
				return err
			}
			return db.Ack(ctx, caller(client), "2-0")
		})
		must(b, db.Sweep(ctx, epoch+900)) // forgets the nonces
		stats, err := db.Stats(ctx, epoch)
		must(b, err)
		sizes = append(sizes, stats.FileSize>>10)
	}
	b.Log("KiB after each phase:", sizes)
	b.ReportMetric(float64(slices.Max(sizes[10:]))/float64(slices.Max(sizes[:10])), "late/early")
}
