package userinput

import (
	"bytes"
	"fmt"
	"strconv"
)

// exactDigits is the number of decimal digits that binary64 always preserves.
const exactDigits = 15

// RoundingWarning describes the first integer of a valid JSON text that changes on the
// wire, where a number is its binary64 value. It returns "" if none does.
func RoundingWarning(data []byte) string {
	inString := false
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '-', '0' <= c && c <= '9':
			end := len(data) - len(bytes.TrimLeft(data[i:], "+-.0123456789eE"))
			if rounded, changes := roundInteger(data[i:end]); changes {
				return fmt.Sprintf("the integer %s is rounded to %s, because ACE keeps integers exact only up to 2^53; "+
					"write it as a string", data[i:end], rounded)
			}
			i = end - 1
		}
	}
	return ""
}

// roundInteger returns the digits that a recipient sees, and whether the literal is an
// integer with other digits.
func roundInteger(literal []byte) (rounded string, changes bool) {
	if len(literal) <= exactDigits || bytes.ContainsAny(literal, ".eE") {
		return "", false
	}
	number, err := strconv.ParseFloat(string(literal), 64)
	if err != nil {
		return "", false
	}

	rounded = strconv.FormatFloat(number, 'f', -1, 64)
	return rounded, rounded != string(literal)
}
