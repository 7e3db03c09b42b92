package store

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/suite"
)

// bounded are the tables that stay small, and what keeps them so.
var bounded = map[string]string{
	"counter":      "one row a name in this package",
	"note":         "one row a name in this package",
	"own":          "two documents",
	"registration": "one row a relay of the owner's",
	"request":      "as many as 05#flow step 2 holds",
	"fetch":        "maxFetches",
	"quarantine":   "maxQuarantine",
	"audit":        "AuditBounds",
	"file_flight":  "one window for each peer with a transfer",
	"file_garbage": "SweepFiles",
	"file_route":   "one row for each peer that was sent a file",
	"file_upload":  "one row for each file in flight; ReleaseUploads",
	"file_usage":   "one row for each peer that has sent a file",

	"absent_peer": "one row for each member who is away; PruneAbsentPeers",
	"json_each":   "the failures of one attempt, one for each relay",
	"undecrypted": "only messages that a peer could not decrypt",

	"pending_receipt":  "empty unless a relay is full; PrunePendingReceipts",
	"pairing":          "the owner makes each, and PrunePairings removes it",
	"repeated_request": "one row a peer that is being asked; PrunePairings",
}

// reads are the functions that read a table that grows from one end to the
// other: why they may, and the files that may call them. Upkeep, receiving and
// sending are in none of these.
var reads = map[string]struct {
	why   string
	files []string
}{
	"Contacts":        {"the owner lists them; before a new key they are counted", []string{"core/contacts.go", "core/newkey.go", "core/internal/diagnosis/permits.go"}},
	"Permits":         {"the owner lists them", []string{"core/delivery/contact_permits.go"}},
	"BlocksMissingAt": {"only for an identity with several relays; a relay tracks 4,096 blocks", []string{"core/internal/presence/blocks.go"}},
	"Pinned":          {"the owner lists them", []string{"core/peers.go"}},
	"normaliseNames":  {"once, in a migration", nil},
	"Names":           {"beside a list of the owner's", []string{"core/inbox.go", "core/send.go", "core/permits.go", "core/contacts.go", "core/peers.go", "core/blocks.go", "core/audit.go"}},
	"OutboxEntries":   {"the owner lists them", []string{"core/send.go"}},
	"OutboxListed":    {"the owner lists them", []string{"core/post.go"}},
	"Messages":        {"the owner lists them, the newest first", []string{"core/inbox.go"}},
	"FirstMessage":    {"a caller waits for it; an index covers the unhandled messages", []string{"core/inbox.go"}},
	"RelayFailures":   {"kept for released programs", nil},
	"FailingPeers":    {"a front end explains delays; it reads only pending messages", []string{"core/internal/diagnosis/delays.go", "core/internal/diagnosis/observe.go"}},
	"Unsupported":     {"it scans only its own subquery, which has a row for each peer that rejected a type", []string{"core/internal/diagnosis/delays.go", "core/internal/diagnosis/observe.go"}},
	"LastFailed":      {"likewise", []string{"core/internal/diagnosis/observe.go"}},
	"MailThreads":     {"the owner filters by thread", nil},

	"PeersWithHandlePrefix": {"the owner types a handle without its host", nil},

	"ErasePeer":        {"the owner erases a contact", []string{"core/delivery/owner_erase.go"}},
	"Drafts":           {"the owner lists them", nil},
	"Handlings":        {"the owner lists them", []string{"core/handling.go"}},
	"SetAllHandled":    {"the owner marks all of them", []string{"core/handling.go"}},
	"OutboxFailed":     {"a mesh link comes up; an index limits it to attempted messages without an outcome", []string{"core/mesh.go"}},
	"OutboxAttempted":  {"a mesh link comes up; an index limits it to attempted messages without an outcome", []string{"core/delivery/outbox_links.go"}},
	"LastRejectedWith": {"a front end explains a contact; it stops at the last outcome for the peer", []string{"core/delivery/contact_access.go"}},
	"CountPending":     {"kept for released programs", nil},
	"CountOutgoing":    {"the status counts those without an outcome", []string{"core/status.go"}},
	"SetPrekeyLost":    {"a store without a prekey marks all, when it makes one", []string{"core/internal/peers/prekeys.go"}},
	"SetDescriptorDue": {"a move to another relay marks all contacts once", []string{"core/internal/presence/move.go"}},
	"CountAdmitted":    {"the owner plans a move to another relay", []string{"core/internal/presence/move.go"}},
	"SeenEntries":      {"tests compare them", nil},
	"snapshotRules":    {"a backup goes through a copy of its own", nil},
	"CountDamaged":     {"the owner has the store examined", []string{"core/stored.go", "internal/app/rekey/restore_store.go"}},
	"read":             {"the owner has the store examined", nil},
	"ReadKnown":        {"for shell completion, on a connection of its own", nil},
	"Snapshot":         {"a backup goes through a copy of its own", nil},
	"CheckSnapshot":    {"a backup is checked to its last page", nil},
	"HasHistory":       {"it looks for one row", []string{"core/delivery/receive_duplicates.go"}},
	"SenderHorizons":   {"in the order of an index, as many as are folded", []string{"core/delivery/receive_duplicates.go"}},
	"SmallestSeen":     {"the first of an index", []string{"core/delivery/receive_duplicates.go"}},
	"SeenState":        {"the first of an index, and whether there is a row", []string{"core/delivery/receive_duplicates.go"}},
	"AddWithheld":      {"maxWithheld bounds them, and it looks only when there may be so many", []string{"core/delivery/receive_rules.go"}},
	"CountQuarantined": {"the status counts what waits for the owner", []string{"core/status.go"}},
	"WithheldMessages": {"the owner lists them", []string{"core/quarantine.go"}},
}

// built are the statements that functions put together when they run.
var built = map[string][]string{
	"Messages":     {"SELECT seq FROM (SELECT seq, " + messageColumns + " FROM message WHERE received_at >= ? AND peer = ? ORDER BY seq DESC LIMIT ?) ORDER BY seq"},
	"FirstMessage": {"SELECT seq FROM message WHERE received_at >= ? AND peer = ? AND handled = 0 ORDER BY seq LIMIT 1 OFFSET ?"},
	"NextWaiting":  {"SELECT seq FROM message INDEXED BY message_waiting WHERE received_at >= ? AND handled = 0 AND quiet = 0 AND seq > ? ORDER BY seq LIMIT 1"},
	"WalkMessages": {"SELECT seq FROM message INDEXED BY message_unhandled WHERE received_at >= ? AND handled = 0 AND seq > ? ORDER BY seq LIMIT 1",
		"SELECT seq FROM message NOT INDEXED WHERE received_at >= ? AND seq < ? ORDER BY seq DESC LIMIT 1"},
	"Threads": {"SELECT " + threadColumns + " FROM thread WHERE profile = ? ORDER BY head_at, peer, thread_id",
		"SELECT " + threadColumns + " FROM thread WHERE profile = ? AND peer = ? ORDER BY head_at, peer, thread_id"},
	"PendingOn": {`SELECT message_id FROM outbox WHERE peer = ? AND thread_id = ? AND thread_id <> '' AND state = 'pending'
		AND (attempts = 0 OR first_attempt_at > ?) AND (deadline = 0 OR deadline > ?) AND type IN (?, ?, ?) LIMIT 1`},
	"MailByArrival":   arrivalStatements(),
	"statement":       nil, // builds those of MailByArrival
	"apply":           nil, // once in the life of a store
	"vaultTables":     nil, // reads the schema
	"LeaveVault":      nil, // empties whole tables
	"StoppedByBackup": nil, // once in a restore
}

func arrivalStatements() (statements []string) {
	unhandled := MessageFilter{Peer: roomPrefix + "id", Unhandled: true}
	for _, r := range []ArrivalRange{
		{},
		{MessageFilter: unhandled, Before: 1},
		{MessageFilter: unhandled, SkipQuiet: true, OldestFirst: true},
	} {
		query, _ := r.statement()
		statements = append(statements, query)
	}
	return statements
}

// What upkeep, receiving and sending ask of the store costs what they get,
// however many peers and messages there are: no statement of the package reads a
// table that grows from one end to the other, but for those named above.
func TestNoStatementReadsAWholeTable(t *testing.T) {
	t.Parallel()
	s, err := Open(t.Context(), filepath.Join(t.TempDir(), "ace", "store.db"), suite.NewSeed())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	statements := statementsOf(t, ".", built)
	if len(statements) < 60 {
		t.Fatalf("statements of %d functions: the test does not look at the package", len(statements))
	}
	scanning := map[string]bool{}
	for _, function := range slices.Sorted(maps.Keys(statements)) {
		for _, sql := range statements[function] {
			for _, step := range planOf(t, s, sql) {
				if !scansWhatGrows(step) {
					continue
				}
				scanning[function] = true
				if _, ok := reads[function]; !ok {
					t.Errorf("%s: %s\n\t%s", function, step, sql)
				}
			}
		}
	}
	for function := range reads {
		if !scanning[function] {
			t.Errorf("%s reads no whole table: it needs no exception", function)
		}
	}
}

// Only who is named calls what reads a whole table.
func TestCallersOfFullTableScans(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"..", "../delivery", "../internal/peers", "../../internal/app", "../../internal/cli/command", "../../internal/cli/doctorcmd", "../../internal/cli/identitycmd", "../profile/commerce", "../profile/delegation"} {
		for name, file := range filesOf(t, dir) {
			name := strings.TrimPrefix(filepath.ToSlash(filepath.Join("core/store", name)), "/")
			ast.Inspect(file, func(n ast.Node) bool {
				call, ok := n.(*ast.CallExpr)
				if !ok {
					return true
				}
				f, ok := call.Fun.(*ast.SelectorExpr)
				if !ok || fmt.Sprint(f.X) != "tx" && fmt.Sprint(f.X) != "&{s tx}" {
					return true
				}
				if r, ok := reads[f.Sel.Name]; ok && !slices.Contains(r.files, name) {
					t.Errorf("%s calls %s, which reads a whole table", name, f.Sel.Name)
				}
				return true
			})
		}
	}
}

var scan = regexp.MustCompile(`^SCAN (\S+)`)

// scansWhatGrows reports whether a step of a plan goes through a table that is
// not bounded.
func scansWhatGrows(step string) bool {
	if strings.HasSuffix(step, "file_unfinished (outgoing=?)") { // all files of one direction
		return true
	}
	m := scan.FindStringSubmatch(step)
	return m != nil && m[1] != "CONSTANT" && !strings.HasPrefix(m[1], "(") && bounded[m[1]] == ""
}

func planOf(t *testing.T, s *Store, sql string) (steps []string) {
	t.Helper()
	err := s.View(t.Context(), func(tx *Tx) error {
		q, err := tx.conn.Prepare("EXPLAIN QUERY PLAN " + sql)
		if err != nil {
			return err
		}
		defer q.Reset()
		for {
			more, err := q.Step()
			if err != nil || !more {
				return err
			}
			var id, parent, unused int64
			var step string
			if err := q.Scan(&id, &parent, &unused, &step); err != nil {
				return err
			}
			steps = append(steps, step)
		}
	})
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return steps
}

func filesOf(t *testing.T, dir string) map[string]*ast.File {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil || len(names) == 0 {
		t.Fatalf("no files in %s: %v", dir, err)
	}
	files := map[string]*ast.File{}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = file
	}
	return files
}

// statementsOf returns the SQL statements in the source of a package, by the
// function or variable that they are in.
func statementsOf(t *testing.T, dir string, built map[string][]string) map[string][]string {
	t.Helper()
	files, constants, found := filesOf(t, dir), map[string]ast.Expr{}, map[string][]string{}
	eachDeclaration(files, func(name string, n ast.Node, constant bool) {
		if e, ok := n.(ast.Expr); ok && constant {
			constants[name] = e
		}
	})
	eachDeclaration(files, func(name string, n ast.Node, constant bool) {
		if constant {
			return
		}
		ast.Inspect(n, func(n ast.Node) bool {
			e, ok := n.(ast.Expr)
			if !ok {
				return true
			}
			text, whole := fold(e, constants)
			switch _, isBuilt := built[name]; {
			case !isSQL(text):
				return true
			case isBuilt:
			case whole:
				found[name] = append(found[name], text)
			default:
				t.Errorf("%s builds a statement, of which the test has no example: %.60s", name, text)
			}
			return false
		})
	})
	for name, statements := range built {
		found[name] = append(found[name], statements...)
	}
	return found
}

// eachDeclaration visits the functions, and the values of constants and
// variables.
func eachDeclaration(files map[string]*ast.File, visit func(name string, n ast.Node, constant bool)) {
	for _, file := range files {
		for _, d := range file.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				visit(d.Name.Name, d, false)
			case *ast.GenDecl:
				for _, spec := range d.Specs {
					if v, ok := spec.(*ast.ValueSpec); ok && len(v.Values) == 1 {
						visit(v.Names[0].Name, v.Values[0], d.Tok == token.CONST)
					}
				}
			}
		}
	}
}

// fold returns the text of an expression, and whether that is all of it.
func fold(e ast.Expr, constants map[string]ast.Expr) (text string, whole bool) {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(e.Value)
		return text, err == nil && e.Kind == token.STRING
	case *ast.Ident:
		if value, ok := constants[e.Name]; ok {
			return fold(value, constants)
		}
	case *ast.BinaryExpr:
		x, all := fold(e.X, constants)
		y, rest := fold(e.Y, constants)
		return x + y, all && rest && e.Op == token.ADD
	}
	return "", false
}

func isSQL(text string) bool {
	verb, _, _ := strings.Cut(text, " ")
	return slices.Contains([]string{"SELECT", "INSERT", "UPDATE", "DELETE", "WITH"}, verb)
}
