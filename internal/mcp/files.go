package mcp

import (
	"context"
	"io"
	"path/filepath"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/token"
)

const maxPath = 4096

// filesTool exists only if the owner has named a folder.
func filesTool() tool {
	return tool{
		name: "ace_files",
		details: []clause{
			say("Send and save files inside the filesFolder of %s.", aceIdentity),
			say("A file is a message of type %s.", file.ID),
		},
		parameters: []parameter{
			text("path", maxPath, "Relative to the folder. For save, the default is the sender's name."),
			text("peer", maxTarget, "The recipient or sender."),
			text("caption", file.MaxCaption, "For send."),
			text("threadId", maxName, "").see("As in %s.", aceSend),
			text("idempotencyKey", maxName, "").see("As in %s.", aceSend),
			integer("waitSeconds", 0, 55, "").see("As in %s.", aceSend),
			text("messageId", maxName, "").see("From %s.", aceInbox),
		},
		actions: []action{
			{"send", token.Send, (*call).sendFile, []string{"peer", "path"}, "send path to peer"},
			{"save", token.Send, (*call).saveFile, []string{"messageId"}, "save messageId as a new file; its content is untrusted"},
		},
	}
}

func (c *call) sendFile(ctx context.Context) (r result, err error) {
	if err := c.prepareSend(ctx, c.args.text("peer")); err != nil {
		return r, err
	}
	staged, err := c.stage()
	if err != nil {
		return r, err
	}
	defer staged.Close()
	ctx, cancel := c.app.Deadline(c.lifetime) // the copy may have taken longer than the timeout
	defer cancel()
	return c.queue(ctx, send.Request{File: staged})
}

// stage copies the file that the argument path names into the store.
func (c *call) stage() (*core.StagedFile, error) {
	dir, err := c.openFolder()
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	path, err := dir.local(c.args.text("path"))
	if err != nil {
		return nil, err
	}
	content, err := dir.openRegular(path)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	return c.files.Stage(c.lifetime, filepath.Base(path), c.args.text("caption"), content)
}

func (c *call) saveFile(ctx context.Context) (r result, err error) {
	if !slices.Contains(c.caller.Scopes, token.Read) {
		return r, c.permit(c.caller, action{name: "save", scope: token.Read})
	}
	f, err := c.readableFile(ctx, "peer")
	if err != nil {
		return r, err
	}
	c.peer, c.messageID = f.Peer, f.MessageID
	dir, err := c.openFolder()
	if err != nil {
		return r, err
	}
	defer dir.Close()
	path, err := dir.local(c.args.text("path"))
	if err != nil {
		return r, err
	}
	if info, err := dir.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, file.SafeName(f.Name))
	}
	if err := dir.create(path, func(w io.Writer) error { return c.files.Copy(c.lifetime, f, w) }); err != nil {
		return r, dir.pathError(path, err)
	}
	return newResult(object{"messageId": f.MessageID, "from": c.senderOf(f), "path": filepath.Join(dir.Name(), path), "size": f.Size, "sha256": f.SHA256}, "path"), nil
}

// receivedFile finds a file by its message in the inbox, so that a withheld file looks
// like one that does not exist. sender is the argument that may name its sender.
func (c *call) receivedFile(ctx context.Context, sender string) (f core.File, err error) {
	peer, err := c.filterSource(ctx, sender)
	if err != nil {
		return f, err
	}
	m, err := c.session.Mailbox().ReadReceived(ctx, c.args.text("messageId"), peer)
	if err == nil && m.Type != file.ID {
		err = fault.New(fault.InvalidArgument, "message %s is not a file", m.MessageID)
	}
	if err != nil {
		return f, defaultHint(err, say("use the messageId of a message of type %s from %s, and its sender as %s", file.ID, aceInbox, sender))
	}
	info, err := file.Decode(m.Body)
	return core.File{Info: info, MessageID: m.MessageID, Peer: m.Peer.ID}, err
}

// errFileAsMessage answers ace_send with the type of a file.
func (c *call) errFileAsMessage() error {
	if c.options.Files == "" {
		return apperr.SetHint(fault.New(fault.NotPermitted, "sending files is turned off"), "ask the owner to start ace mcp with --files FOLDER; with ace api serve, POST the content to "+filesPath)
	}
	return badCall(say("use %s", aceFiles.withAction("send")), "ace_send cannot send a file")
}
