package mailbox

import (
	"fmt"
	"testing"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/app/mailbox/mailboxtest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// BenchmarkMailbox compares a small and a large store. Only full-scan should
// depend on the size.
func BenchmarkMailbox(b *testing.B) {
	for _, n := range testsize.Bench([]int{100, 100_000}, []int{100}) {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			path, key := storePath(b), suite.NewSeed()
			f := open(b, path, key)
			check(mailboxtest.Fill(f.ctx, f.store, n, start))
			run := func(name string, do func()) {
				b.Run(name, func(b *testing.B) {
					b.ReportAllocs()
					do()
					for b.Loop() {
						do()
					}
				})
			}
			run("first-screen", func() {
				s := must(store.Open(f.ctx, path, key))
				box := New(s, f.now)
				must(box.Counts(f.ctx))
				page := must(box.Conversations(f.ctx, Query{Limit: 40}))
				must(box.Messages(f.ctx, Query{Conversation: page.Conversations[0].Key}))
				check(s.Close())
			})
			search := func(word string) { must(f.Messages(f.ctx, Query{Filter: Filter{Words: []string{word}}, Limit: 20})) }
			run("first-hits", func() { search("review") })
			run("full-scan", func() { search("absent") })

			f.update(func(tx *store.Tx) { must(tx.SetAllHandled("", start)) })
			run("poll", func() { f.oneByOne(Query{Filter: Filter{Folder: All, Unhandled: true}, OldestFirst: true}) })
			run("revision", func() { must(f.store.Revision(f.ctx)) })
		})
	}
}
