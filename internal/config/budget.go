package config

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/internal/tomlfile"
)

// budgetConfig is a [policy.Budget] as it is written: nil is a key that is left out,
// and 0 means no limit.
type budgetConfig struct {
	PerHour     *int64 `toml:"per_hour" default:"0"`
	PerDay      *int64 `toml:"per_day" default:"0"`
	PeerPerHour *int64 `toml:"peer_per_hour" default:"0"`
	PeerPerDay  *int64 `toml:"peer_per_day" default:"0"`
}

func (b *budgetConfig) check(c checker) {
	limits := b.compile()
	c.notNegative("per_hour", limits.PerHour)
	c.notNegative("per_day", limits.PerDay)
	c.notNegative("peer_per_hour", limits.PeerPerHour)
	c.notNegative("peer_per_day", limits.PeerPerDay)
}

// override returns b with the keys that an identity's own budget sets.
func (b budgetConfig) override(by budgetConfig) budgetConfig {
	return budgetConfig{cmp.Or(by.PerHour, b.PerHour), cmp.Or(by.PerDay, b.PerDay), cmp.Or(by.PeerPerHour, b.PeerPerHour), cmp.Or(by.PeerPerDay, b.PeerPerDay)}
}

func (b budgetConfig) compile() policy.Budget {
	limit := func(written *int64) int64 { return *cmp.Or(written, new(int64)) }
	return policy.Budget{PerHour: limit(b.PerHour), PerDay: limit(b.PerDay), PeerPerHour: limit(b.PeerPerHour), PeerPerDay: limit(b.PeerPerDay)}
}

// BudgetOf returns the budget of an identity, and whether a file sets any of its keys.
func (c *Config) BudgetOf(name string) (budget policy.Budget, set bool) {
	b := c.Policy.Budget.override(c.Identities[name].Policy.Budget)
	return b.compile(), b != budgetConfig{}
}

// SetBudget writes an identity's own budget to the file at path.
func SetBudget(path, identity string, b policy.Budget) error {
	table := tomlfile.Key{"identities", identity, "policy", "budget"}
	_, err := Update(path, func(old []byte) (data []byte, err error) {
		data = old
		for _, limit := range []struct {
			key   string
			value int64
		}{{"per_hour", b.PerHour}, {"per_day", b.PerDay}, {"peer_per_hour", b.PeerPerHour}, {"peer_per_day", b.PeerPerDay}} {
			if data, err = tomlfile.Set(path, data, table.Child(limit.key), limit.value); err != nil {
				return nil, uneditable(err)
			}
		}
		return data, checkEdit(table, Check(path, old), Check(path, data))
	})
	return err
}

// DescribeBudget returns the limits of a budget in words.
func DescribeBudget(b policy.Budget) string {
	var limits []string
	for _, limit := range []struct {
		value int64
		per   string
	}{{b.PeerPerHour, "an hour per peer"}, {b.PeerPerDay, "a day per peer"}, {b.PerHour, "an hour in total"}, {b.PerDay, "a day in total"}} {
		if limit.value > 0 {
			limits = append(limits, fmt.Sprintf("%d %s", limit.value, limit.per))
		}
	}
	return cmp.Or(strings.Join(limits, ", "), "no limit")
}
