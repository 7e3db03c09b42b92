package main

import (
	"errors"
	"time"

	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/suite"
)

// cryptoCost is the time of the public-key operations for one message, on one core.
type cryptoCost struct {
	send     time.Duration // a new prekey, an encapsulation and a signature
	delivery time.Duration // also opening the message, and sealing and opening its receipt
}

// measureCrypto reports means, because the time of a signature varies by design.
func measureCrypto() (cryptoCost, error) {
	const rounds = 500
	signing, opening := suite.NewSigningKey(suite.NewSeed()), suite.NewDecapsulationKey(suite.NewSeed())
	verifying, err := suite.ParseVerifyKey(signing.PublicKey())
	if err != nil {
		return cryptoCost{}, err
	}
	sealing, err := suite.ParseEncapsulationKey(opening.PublicKey())
	if err != nil {
		return cryptoCost{}, err
	}
	message := make([]byte, 3600) // about the signed bytes of a short text
	var prekey, seal, open time.Duration
	for range rounds {
		start := time.Now()
		suite.NewDecapsulationKey(suite.NewSeed()).PublicKey()
		generated := time.Now()
		_, ciphertext, encapsulateErr := sealing.Encapsulate()
		signature, signErr := signing.Sign(message, kel.ActionPacket)
		sealed := time.Now()
		valid := verifying.Verify(message, signature, kel.ActionPacket)
		_, openErr := opening.Decapsulate(ciphertext)
		prekey, seal, open = prekey+generated.Sub(start), seal+sealed.Sub(generated), open+time.Since(sealed)
		if err := errors.Join(encapsulateErr, signErr, openErr); err != nil || !valid {
			return cryptoCost{}, errors.Join(errors.New("the cryptographic round trip failed"), err)
		}
	}
	return cryptoCost{send: (prekey + seal) / rounds, delivery: (prekey + 2*(seal+open)) / rounds}, nil
}
