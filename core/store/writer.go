package store

// Writer is the token, agent or handler of this identity that wrote a message. It is zero for a
// message of the owner or of a peer, and for a direct message whose writer an earlier release has not
// recorded.
type Writer struct {
	Program bool   // true unless the Writer is zero
	Agent   string // the program's agent name, or ""
	Token   string // the name of the API token that it used, or ""
}

// String names the writer for a person, as in "+reviewer" or "token ci". It is "" for zero.
func (w Writer) String() string {
	switch {
	case w.Agent != "":
		return "+" + w.Agent
	case w.Token != "":
		return "token " + w.Token
	case w.Program:
		return "an agent or handler"
	}
	return ""
}

// WriterOfOutgoing returns the writer of an Outbox entry, which may be any copy of a post.
func (tx *Tx) WriterOfOutgoing(messageID string) (w Writer, err error) {
	_, err = tx.get(`SELECT coalesce((SELECT nullif(agent, '-') FROM agent_outgoing WHERE message_id = ?1), ''),
		coalesce((SELECT token FROM outbox_token WHERE message_id = ?1), (SELECT p.token FROM `+postOfCopy+` WHERE c.message_id = ?1), ''),
		EXISTS (SELECT 1 FROM outbox_token WHERE message_id = ?1) OR
		EXISTS (SELECT 1 FROM `+postOfCopy+` WHERE c.message_id = ?1 AND +p.sender IN ('agent', 'handler'))`,
		[]any{messageID}, &w.Agent, &w.Token, &w.Program)
	w.Program = w.Program || w.Agent != "" || w.Token != ""
	return w, err
}

// readOwnParties sets the parties of a received message if it is between own agents.
func (tx *Tx) readOwnParties(p *Place, peer, messageID string) error {
	_, err := tx.get(`SELECT iif(author = '-', '', author), agent, coalesce(token, ''), token IS NOT NULL OR author <> '-'
		FROM agent_mail LEFT JOIN agent_mail_writer USING (message_id, peer) WHERE message_id = ? AND peer = ? AND author <> ''`,
		[]any{messageID, peer}, &p.FromAgent, &p.ToAgent, &p.Writer.Token, &p.Writer.Program)
	p.Writer.Agent = p.FromAgent
	return err
}
