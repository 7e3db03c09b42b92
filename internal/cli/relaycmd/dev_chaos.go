package relaycmd

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/userinput"
	"github.com/ace-toolkit/ace/relaysvc"
)

func describeChaos(c *relaysvc.Chaos) *view.ChaosResult {
	return &view.ChaosResult{Drop: c.Drop, Dup: c.Dup, Error: c.Error, DelayMS: c.Delay.Milliseconds(), Seed: int64(c.Seed)}
}

// parseChaos parses the comma-separated KEY=VALUE pairs of --chaos. The default
// seed is random.
func parseChaos(text string) (*relaysvc.Chaos, error) {
	c := &relaysvc.Chaos{Seed: uint64(binary.BigEndian.Uint32(suite.RandomBytes(4)))}
	given := map[string]bool{}
	for _, part := range userinput.List(text) {
		key, value, ok := strings.Cut(part, "=")
		if !ok {
			return nil, apperr.Usagef("--chaos: %q is not KEY=VALUE", part)
		}
		key, value = userinput.Word(key), userinput.Trim(value)
		if given[key] {
			return nil, apperr.Usagef("--chaos: %s is given twice", key)
		}
		given[key] = true
		if err := setChaos(c, key, value); err != nil {
			return nil, err
		}
	}
	if c.Drop == 0 && c.Dup == 0 && c.Error == 0 && c.Delay == 0 {
		return nil, apperr.Usagef("--chaos %s: no fault is enabled; set drop, dup, error or delay above 0", text)
	}
	return c, nil
}

func setChaos(c *relaysvc.Chaos, key, value string) (err error) {
	switch key {
	case "drop":
		c.Drop, err = probability(value)
	case "dup":
		c.Dup, err = probability(value)
	case "error":
		c.Error, err = probability(value)
	case "delay":
		c.Delay, err = userinput.Duration("", value)
		if err != nil || c.Delay < time.Millisecond && c.Delay != 0 || c.Delay > relaysvc.MaxChaosDelay {
			err = fmt.Errorf("%q is not a time from 1ms to %s", value, relaysvc.MaxChaosDelay)
		}
	case "seed":
		c.Seed, err = strconv.ParseUint(value, 10, 64)
		if err != nil || c.Seed > wire.MaxInt {
			err = fmt.Errorf("%q is not a whole number from 0 to %d", value, int64(wire.MaxInt))
		}
	default:
		unknown := apperr.Usagef("--chaos: unknown fault %q", key)
		keys := []string{"drop", "dup", "error", "delay", "seed"}
		if near := config.Nearest(key, keys); near != "" {
			return apperr.SetHint(unknown, "did you mean %s?", near)
		}
		return apperr.SetHint(unknown, "use one of %s", strings.Join(keys, ", "))
	}
	if err != nil {
		return apperr.Usagef("--chaos: %s: %v", key, err)
	}
	return nil
}

func probability(text string) (float64, error) {
	p, err := strconv.ParseFloat(text, 64)
	if err != nil || !(p >= 0 && p <= 1) {
		return 0, fmt.Errorf("%q is not a probability from 0 to 1", text)
	}
	return p, nil
}
