package view

// UnnamedIdentity is the local name of an identity whose owner has chosen none.
const UnnamedIdentity = "default"

// Identity names a local identity in a sentence for its owner. A person who has never chosen
// a name does not know [UnnamedIdentity].
func Identity(name string) string {
	if name == UnnamedIdentity {
		return "your identity"
	}
	return name
}

// Identity is [Identity] on a terminal. A pipe gets the local name.
func (p *Page) Identity(name string) string { return p.Label(name, Identity(name)) }

// Label chooses the text of a cell. Scripts depend on the piped form, so it never changes; a
// terminal can get a clearer one.
func (p *Page) Label(piped, terminal string) string {
	if p.TTY {
		return terminal
	}
	return piped
}

// NamedID returns an own ACE ID after its local name, unless a person has never chosen one.
func (p *Page) NamedID(name, aceID string) string {
	if p.TTY && name == UnnamedIdentity {
		return aceID
	}
	return name + " " + aceID
}

// IdentityRow writes the local name of an identity, unless a person has never chosen one.
func (p *Page) IdentityRow(title, name string) {
	if !p.TTY || name != UnnamedIdentity {
		p.Row(title, name)
	}
}
