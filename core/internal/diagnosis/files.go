package diagnosis

import (
	"cmp"

	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// refusalSeconds is how long a refused file is reported, unless it would fit again.
const refusalSeconds = 7 * 86400

// checkRefusedFiles reports the files that were refused for a limit that still applies.
func (x *exam) checkRefusedFiles(tx *store.Tx) error {
	limits, since := x.Node.FileLimits(), x.now-refusalSeconds
	used, err := tx.FileUsage("")
	if err != nil {
		return err
	}
	tooLarge, largest, err := tx.RefusedFiles(string(file.TooLarge), limits.Each, since)
	if err != nil {
		return err
	}
	if tooLarge > 0 {
		x.add(Warning, "files_refused", "you refused %s of up to %s, because files.max_size is %s", count(tooLarge, "file"), termtext.Size(largest), termtext.Size(limits.Each)).
			advise("this warning ends 7 days after the last refusal; to accept such files, raise the limit and ask for them again", "config set files.max_size SIZE").
			affectsReceive(Reason{Code: FilesRefused})
	}
	noSpace, _, err := tx.RefusedFiles(string(file.NoSpace), limits.Total-used.Bytes, since)
	if err != nil {
		return err
	}
	if noSpace > 0 {
		x.add(Warning, "files_refused", "you refused %s, because received files use %s of the %s of files.max_total", count(noSpace, "file"), termtext.Size(used.Bytes), termtext.Size(limits.Total)).
			advise("raise files.max_total, or save files and delete them with ace trash delete ID", "file list").
			affectsReceive(Reason{Code: FilesRefused})
		return nil
	}
	noSpace, largest, err = tx.RefusedFiles(string(file.NoSpace), -1, since)
	if noSpace > 0 && x.Store.CheckDiskRoom(largest) != nil {
		x.add(Warning, "files_refused", "you refused %s, because the disk of the data folder is almost full", count(noSpace, "file")).
			advise("free disk space, or save files elsewhere and delete them with ace trash delete ID", "file list").
			affectsReceive(Reason{Code: FilesRefused})
	}
	return err
}

// checkDownloads reports the downloads that keep failing or whose upload is gone, once for each peer and relay.
func (x *exam) checkDownloads(tx *store.Tx) error {
	files, err := tx.Uploads().Arriving()
	if err != nil {
		return err
	}
	reported := map[[2]string]bool{}
	for _, f := range files {
		if f.Source == nil || !f.Source.Gone && !transfer.KeepsFailing(f.Source.Failures) || reported[[2]string{f.Peer, f.Source.Relay}] {
			continue
		}
		reported[[2]string{f.Peer, f.Source.Relay}] = true
		name, err := tx.Name(f.Peer)
		if err != nil {
			return err
		}
		postID, err := tx.PostIDOf(f.Peer, f.MessageID)
		if err != nil {
			return err
		}
		id := cmp.Or(postID, f.MessageID)
		if f.Source.Gone {
			x.add(Warning, "download_failing", "file %.8s waits for its sender %s, because %s no longer has its content", id, cmp.Or(name, f.Peer), termtext.Line(f.Source.Relay)).
				about(f.Peer).advise("ask the sender to run ace pull, which sends the content again", "file list")
			continue
		}
		x.add(Warning, "download_failing", "the download of file %.8s from %s keeps failing at %s", id, cmp.Or(name, f.Peer), termtext.Line(f.Source.Relay)).
			about(f.Peer).advise("check that you can reach that relay; otherwise the file arrives in parts after the sender has run ace again", "file list")
	}
	return nil
}

// checkBodyLimits reports the peers whose files are stopped by a limit on requests.
func (x *exam) checkBodyLimits(tx *store.Tx) error {
	routes, err := tx.LimitedFileRoutes()
	if err != nil {
		return err
	}
	for _, r := range routes {
		name, err := tx.Name(r.Peer)
		if err != nil {
			return err
		}
		x.add(Warning, "body_limit", "files of %s or more cannot reach %s, because a proxy at %s refuses their parts as too large",
			termtext.Size(r.LimitedBytes), cmp.Or(name, r.Peer), r.LimitedRelay).
			about(r.Peer).advise(transfer.BodyLimitAdvice, "").affectsSend(Reason{Code: BodyLimit, Relay: r.LimitedRelay})
	}
	return nil
}
