package view

import (
	"fmt"
	"strings"

	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// NamedMember is a member of a room. The member chose the second part of its name.
type NamedMember struct {
	ACEID    string `json:"ace_id"`
	PeerName string `json:"peer_name"`
}

func namesOf(members []NamedMember) string {
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = m.PeerName
	}
	return termtext.Line(strings.Join(names, ", "))
}

// Withdrawal is the result of withdrawing a post.
type Withdrawal struct {
	PostID string `json:"post_id"`
	Room   string `json:"room"`
	RoomID string `json:"room_id"`
	Author string `json:"author"`
	// Repeated says that the post was withdrawn before. Only its author and the owner send that again.
	Repeated bool `json:"repeated"`
	// Told are the members for whom the withdrawal is queued.
	Told []NamedMember `json:"told"`
	// Outdated keep the post, because their release cannot withdraw posts.
	Outdated []NamedMember `json:"outdated"`
	// Unreachable keep the post, because they are blocked or no longer a contact.
	Unreachable []NamedMember `json:"unreachable"`
}

func (w Withdrawal) lines() []string {
	post := fmt.Sprintf("post %s in %s", w.PostID[:min(len(w.PostID), MessageIDShown)], termtext.Line(w.Room))
	lines := []string{"Withdrew " + post + "."}
	switch {
	case w.Repeated && len(w.Told) > 0:
		lines[0] = "The " + post + " was withdrawn already. The members are asked again to delete it."
	case w.Repeated:
		lines[0] = "The " + post + " was withdrawn already. The members are not asked again."
	case len(w.Told)+len(w.Outdated)+len(w.Unreachable) == 0:
		lines = append(lines, "No other member has it.")
	case len(w.Told) > 0:
		lines = append(lines, "Members delete it when they next fetch, but may have read it already.")
	}
	if len(w.Outdated) > 0 {
		lines = append(lines, "These members keep it, because their ace is too old: "+namesOf(w.Outdated)+".")
	}
	if len(w.Unreachable) > 0 {
		lines = append(lines, "These members may keep it, because they are blocked or no longer a contact: "+namesOf(w.Unreachable)+".")
	}
	return lines
}

// Summary returns the result as one sanitised line.
func (w Withdrawal) Summary() string { return strings.Join(w.lines(), " ") }

// Render writes the result.
func (w Withdrawal) Render(p *Page) {
	for _, line := range w.lines() {
		p.Line("%s", line)
	}
}

// Share is the result of sharing earlier posts with a member.
type Share struct {
	Room   string `json:"room"`
	RoomID string `json:"room_id"`
	NamedMember
	Posts int `json:"posts"`
	// LeftOut counts the texts that were damaged or too large, or had a deadline.
	LeftOut int `json:"left_out"`
	// Files counts the files among and after the shared texts. A share has no files.
	Files int `json:"files_left_out"`
	// Untold are the members who cannot get the notice of the share.
	Untold []NamedMember `json:"untold"`
}

func (s Share) lines() []string {
	lines := []string{fmt.Sprintf("Shared %s with %s.", Count(s.Posts, "post"), termtext.Line(s.PeerName))}
	if s.LeftOut > 0 {
		lines = append(lines, "Left out as damaged, too large or limited by a deadline: "+Count(s.LeftOut, "post")+".")
	}
	if s.Files > 0 {
		lines = append(lines, "Left out, because only texts can be shared: "+Count(s.Files, "file")+".")
	}
	if len(s.Untold) > 0 {
		return append(lines, "The members see that you did, except these, who are blocked or whose ace is too old: "+namesOf(s.Untold)+".")
	}
	return append(lines, "All members see that you did.")
}

// Summary returns the result as one sanitised line.
func (s Share) Summary() string { return strings.Join(s.lines(), " ") }

// Render writes the result.
func (s Share) Render(p *Page) {
	for _, line := range s.lines() {
		p.Line("%s", line)
	}
}

// SharedClaim is what only the sharer of a post vouches for.
type SharedClaim struct {
	Untrusted StatedAuthor `json:"untrusted"`
	Heading   string       `json:"-"` // introduces the text
}

// StatedAuthor is who has written a shared post, according to its sharer.
type StatedAuthor struct {
	Author     string `json:"author"`
	AuthorName string `json:"author_name"`
}
