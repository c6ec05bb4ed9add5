// Package sonic implements the two functions that cosmossdk.io/log calls with the standard library.
// The original, with its assembler, is a fifth of the source that the demo chain's build compiles.
package sonic

import "encoding/json"

// Marshal returns the JSON encoding of v.
func Marshal(v any) ([]byte, error) { return json.Marshal(v) }

// Unmarshal decodes JSON into v.
func Unmarshal(data []byte, v any) error { return json.Unmarshal(data, v) }
