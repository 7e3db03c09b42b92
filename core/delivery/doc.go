// Package delivery sends and receives packets for one identity. It implements the
// outbox, the receive pipeline and the receipts of chapter 06, and applies the
// admission and prekey rules that they involve.
//
// To send, call [Node.Enqueue] and then [Node.Attempt]. To receive, call [Node.Pull],
// or pass the entries of a stream to [Node.ReceivePage]. [Node.SendRequest] requests
// contact, and [Node.AcceptRequest] and [Node.RejectRequest] answer a request.
//
// A [Node] keeps its state in the store. In memory it has only settings, caches and the
// times of recent requests. It reaches relays through [Net], and the mesh through [Links]
// and Config.Unposted. It never uses the network inside a transaction.
//
// # Reading order
//
// The prefix of a file names its subject. Read node.go and net.go first, and then:
//
//   - outbox_*: queueing, rounds, attempts and lifetimes. Start at outbox_queue.go.
//   - receive_*: the pipeline, receipts and duplicates. Start at receive_pipeline.go.
//   - contact_*: requests, access, pairing and revocation. Start at contact_request.go.
//   - owner_*: the policy, approvals, posts and erasure. Start at owner_policy.go.
//   - file_*: file transfers. Start at file_send.go and file_receive.go.
//
// Pins, descriptors, permits and prekeys belong to core/internal/peers, for which peer.go
// has the exported entry points. The feature* files serve ace's bundled features, and
// audit.go writes the audit log.
//
// # Sending
//
// [Node.Enqueue] checks and stores a message (outbox_queue.go, outbox_profile_rules.go).
// [Node.AttemptRound] claims messages and takes them through the steps of 06#outbox-sender:
//
//  1. Ensure a descriptor: findDescriptor in outbox_attempt_prepare.go.
//  2. Encrypt and sign: findKeys and sealAttempt in the same file, and outbox_seal.go.
//  3. Post with a permit: findAccess in outbox_attempt_prepare.go finds the permit, and
//     round.post in outbox_round.go passes the packets to core/internal/route.
//
// outbox_attempt_record.go stores the result. outbox_state.go has the retry schedule and
// expiry, and outbox_receipt.go decides what a receipt does to its message. processReceipt in
// receive_deliver.go stores that outcome and commits the profile's rules. outbox_wake.go
// makes a message due early when the cause of its failure has ended.
//
// # Receiving
//
// [Node.Pull] fetches pages (receive_pull.go). A [Reading] splits each page into chunks,
// whose packets share a transaction (receive_page.go, receive_chunk.go). Each packet is an
// incoming, whose method run in receive_pipeline.go begins the steps of 06#receive-pipeline:
//
//  1. Decode: decode in receive_steps.go.
//  2. Check admission: decideSender in receive_rules.go.
//  3. Refresh the pin: refreshPin in receive_pin.go.
//  4. Verify the signature: verifySignature in receive_steps.go.
//  5. Check the timestamp: checkWindow in receive_steps.go.
//  6. Decrypt: open in receive_steps.go.
//  7. Parse the content: readContent in receive_steps.go, and unwrap in receive_dated.go.
//  8. Match the schema: matchBody in receive_steps.go.
//  9. Deduplicate: deduplicate in receive_deliver.go, which uses [SeenStore].
//  10. Apply the rules and commit: processContent in receive_deliver.go, and receive_rules.go.
//  11. Send the receipt and acknowledge: batch.answer in receive_page.go and sendReceipts in
//     receive_receipt.go; receive_window.go tracks how far the inbox may be acknowledged,
//     and processPage in receive_pull.go acknowledges it.
//
// Before step 3, followRecovery in receive_recovered.go follows a sender that has recovered
// its identity. Steps 9 and 10 run in the transaction of commit in receive_steps.go, which
// first applies the rules for peer prekeys. countFetch in receive_pull.go quarantines an
// entry that has been retried too often.
//
// A packet that no pin authenticates takes the order of receiveCandidate, as a contact
// candidate (receive_contact.go) or a recovery candidate (receive_recovery.go).
//
// Plumbing: this package is exported for the rest of ace. Its names stay compatible,
// but programs should start from the packages that docs/library.md lists.
package delivery
