package command

import (
	"time"

	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/internal/app/send"
)

// validForFlag is a duration of at least one second.
type validForFlag struct{ durationFlag }

// ValidForVar defines --valid-for.
func ValidForVar(f *pflag.FlagSet, at *time.Duration) {
	f.Var(validForFlag{durationFlag{at}}, "valid-for",
		"let the message expire after this `DURATION`, also at the recipient; not for files, trades and tasks")
	f.Lookup("valid-for").DefValue = "0" // keeps "0s" out of help
}

func (f validForFlag) Set(text string) (err error) {
	*f.at, err = send.ParseValidFor(text)
	return err
}
