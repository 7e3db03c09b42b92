package commerce

import "github.com/ace-toolkit/ace/core/wire"

// The settlement methods (commerce#settlement).
const (
	stablecoin = "stablecoin"
	stripeLink = "stripe-link"
)

// checkInvoiceSettlement reads an invoice's settlement, a closed object for each
// method. It records failures in r.
func checkInvoiceSettlement(r *wire.Reader) {
	switch method := r.String("method"); method {
	case stablecoin:
		r.Matching("asset", "CAIP-19 asset ID, such as eip155:1/erc20:0x…", wire.IsCAIP19)
		r.Matching("recipient", "address", notEmpty)
		r.Optional("memo")
	case stripeLink:
		r.Matching("url", "HTTPS URL", wire.IsHTTPSURL)
	default:
		r.FailMember("method", "must be stablecoin or stripe-link, not %.40q", method)
	}
	_ = r.Close() // the error stays with r
}

// checkPaymentSettlement reads a payment's settlement, {method, proof}. The
// proof is a closed object for each method. It records failures in r.
func checkPaymentSettlement(r *wire.Reader) {
	method, proof := r.String("method"), r.Object("proof")
	switch method {
	case stablecoin:
		proof.Matching("txHash", "transaction hash", notEmpty)
	case stripeLink:
		proof.Matching("paymentId", "payment ID", notEmpty)
	default:
		r.FailMember("method", "must be stablecoin or stripe-link, not %.40q", method)
	}
	_ = proof.Close() // the error stays with r
}

func notEmpty(s string) bool { return s != "" }
