package mesh

import (
	"fmt"
	"testing"
)

func TestBatteryOfAMac(t *testing.T) {
	t.Parallel()
	for line, expected := range map[string]string{
		" -InternalBattery-0 (id=4653155)\t25%; discharging; 1:12 remaining present: true": "25 false",
		" -InternalBattery-0 (id=4653155)\t7%; charging; (no estimate) present: true":      "7 true",
		" -InternalBattery-0 (id=4653155)\t80%; AC attached; not charging present: true":   "80 false",
		" -Back-UPS ES 700 (id=1)\t10%; discharging; 0:04 remaining present: true":         "none",
		"": "none",
	} {
		got := "none"
		if b := parsePmset("Now drawing from 'AC Power'\n" + line + "\n"); b.Level != nil {
			got = fmt.Sprint(*b.Level, *b.Charging)
		}
		want(t, line, got, expected)
	}
	want(t, "error without the program", pmsetBattery("/nonexistent/pmset").Error != "", true)
}
