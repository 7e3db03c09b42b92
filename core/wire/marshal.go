package wire

import "bytes"

// MarshalJSON returns the canonical JSON of v, for package encoding/json. That package
// escapes further characters, so use [Value.Canonical] for a digest or a signature.
func (v Value) MarshalJSON() ([]byte, error) { return v.Canonical(), nil }

// UnmarshalJSON replaces v with the value of data, which it parses as strictly as [Parse].
func (v *Value) UnmarshalJSON(data []byte) error {
	parsed, err := Parse(bytes.Clone(data), MaxJSONDepth) // a decoder reuses its buffer
	if err != nil {
		return err
	}

	*v = parsed
	return nil
}
