package mcp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"unicode/utf8"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/text/filekind"
)

const (
	// maxFileBytes limits the files whose content a tool returns. An image of that size has less
	// than 5 MB in base64.
	maxFileBytes = 3 << 20
	// maxFileReads limits the calls that have a whole file in memory.
	maxFileReads = 2
)

// readFile returns a text in parts, or an image, or else where to get the file. The
// content decides which it is, because the sender chose the name and the media type.
func (c *call) readFile(ctx context.Context) (r result, err error) {
	f, err := c.readableFile(ctx, "from")
	if err != nil {
		return r, c.explainFile(ctx, err)
	}
	_ = c.session.Agent(ctx).SetRead(ctx, agents.Mail{Peer: f.Peer, MessageID: f.MessageID}) // at worst, the owner is told that it is unread
	r = newResult(object{"messageId": f.MessageID, "from": c.senderOf(f), "fileName": f.Name, "size": f.Size, "sha256": f.SHA256, "text": nil}, "fileName", "text")
	if c.caller.Name != "" {
		r.members["url"] = c.options.PublicURL.String() + filesPath + "/" + f.MessageID + "?peer=" + url.QueryEscape(c.senderOf(f))
	}
	if f.Size > maxFileBytes {
		r.members["next"] = fmt.Sprintf("The file has more than %d MiB. %s", maxFileBytes>>20, c.howToFetch(f))
		return r, nil
	}
	select {
	case c.fileReads <- struct{}{}:
		defer func() { <-c.fileReads }()
	case <-ctx.Done():
		return r, ctx.Err()
	}
	content := bytes.NewBuffer(make([]byte, 0, f.Size))
	if err := c.files.Copy(ctx, f, content); err != nil {
		return r, err
	}

	if text, ok := filekind.Text(content.Bytes()); ok {
		return r, c.addTextPart(r, text)
	}

	// A model's service may refuse every later request of a conversation that has an invalid image.
	mediaType, err := filekind.Image(content.Bytes())
	switch {
	case errors.Is(err, filekind.ErrNoImage):
		r.members["next"] = "The file is neither a UTF-8 text nor an image. " + c.howToFetch(f)
	case err != nil:
		r.members["next"] = fmt.Sprintf("The image cannot be shown: %v. %s", err, c.howToFetch(f))
	default:
		r.image = &sdk.ImageContent{Data: content.Bytes(), MIMEType: mediaType}
		r.members["imageType"] = mediaType
		r.untrusted = append(r.untrusted, "image")
	}
	return r, nil
}

// addTextPart adds as much of a text, from the argument offset, as the result may have.
func (c *call) addTextPart(r result, text []byte) error {
	offset := c.args.integer("offset", 0)
	if offset > 0 && (offset >= len(text) || !utf8.RuneStart(text[offset])) {
		return badArgument("use the nextOffset of the previous part", "no part of this file starts at offset %d", offset)
	}
	part := fittingPrefix(string(text[offset:]), max(int(c.budget())-encodedSize(r.members), minPartBytes))
	if r.members["text"], r.members["nextOffset"] = part, offset+len(part); offset+len(part) == len(text) {
		r.members["nextOffset"] = nil
	}
	return nil
}

// howToFetch tells the caller how to get a file whose content no result has.
func (c *call) howToFetch(f core.File) string {
	switch {
	case c.caller.Name != "":
		return "To download it, GET url from this server, with the Authorization header of your tool calls."
	case c.options.Files != "":
		return "Save it with the action save of ace_files."
	}
	return "Ask your owner to save it with: ace file save " + f.MessageID
}

// explainFile replaces the error for an ID that names no readable file, if it names an own file or a
// withdrawn post.
func (c *call) explainFile(ctx context.Context, err error) error {
	id := c.args.text("messageId")
	if out, missing := c.sender.Outgoing(ctx, id); missing == nil && (c.caller.Only == "" || c.isQueuedHere(out)) {
		return badArgument("ask its writer for the content, or to send it as a text", "the message %s is this identity's own, and its content is available only for a file of at most %d MiB that was posted to a room in the last 30 days", out.MessageID, maxFileBytes>>20)
	}
	return c.explainWithdrawn(ctx, err, id)
}

func (c *call) confineFile(ctx context.Context, run runner) (result, error) {
	if err := c.pinSender(ctx, "from"); err != nil {
		return result{}, err
	}
	if !c.pinFile(ctx, "from") {
		return result{}, c.explainFile(ctx, errNoMessage(ctx, "messageId"))
	}
	return run(c, ctx)
}
