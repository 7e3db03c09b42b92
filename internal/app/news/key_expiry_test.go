package news_test

import (
	"testing"
	"time"
)

func TestKeyExpiryIsAnnouncedOnceAtEachStage(t *testing.T) {
	t.Parallel()
	const day = 86400
	p := newPhone(t)
	o := newPhoneOwner(t, p.settings())
	date := time.Unix(o.KeyEnds(), 0).UTC().Format(time.DateOnly)
	warning := []string{"bob: Your signing key expires on " + date + " (UTC). Run ace identity delegate."}
	expiry := []string{"bob: Your signing key has expired, so you cannot send or receive. Run ace identity delegate."}

	for _, step := range []struct {
		daysLeft int64
		want     []string
	}{{31, nil}, {29, warning}, {8, nil}, {6, warning}, {1, nil}, {0, expiry}, {-5, nil}} {
		o.roundAfter(o.KeyEnds() - step.daysLeft*day - o.now.Load())
		p.expect(t, step.want...)
	}
}
