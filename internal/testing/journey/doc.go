// Package journey tests what people and agents see. A journey is a generated history of a
// small team. It runs through the real commands, MCP tools, API, web page and TUI in one
// process, and each machine has its own clock.
//
// The model knows only what was typed and what was printed. Every text and file name carries
// a word of its own, such as word101. The checks compare the outputs with five promises:
//
//   - Arrival: each accepted message is shown once to each addressee, or its author is told
//     that it failed. A reader who lacks a post is told that some may be missing.
//   - Secrecy: no output shows a word to a member or token that is not entitled to it.
//   - Agreement: all front ends show one member the same posts and counts, and date each message
//     by its writing.
//   - Agents: an agent reads its mail, or the owner is told. It gets no other agent's mail.
//   - Advice: each command in a hint exists, and the hints of doctor end its warnings.
//
// Everyday commands must also avoid the protocol's terms. An exception to a promise names its
// member and its cause, and requires the warning that the user gets instead.
//
// The package has only tests, because it imports the front ends.
package journey
