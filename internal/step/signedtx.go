package step

import (
	"encoding/base64"
	"errors"
	"strings"
)

// SignedTx is the parameter with which a user submits a validator's transaction that was signed offline. The zero value
// means that there is none.
type SignedTx struct {
	Validator string
	// JSON is the file that the chain's CLI has written.
	JSON string
}

// String returns the parameter's value. It is base64 because Argo and Kubernetes expand
// placeholders in parameters, and a validator's description may contain any text.
func (t SignedTx) String() string {
	return t.Validator + ":" + base64.StdEncoding.EncodeToString([]byte(t.JSON))
}

// UnmarshalText accepts what String returns.
func (t *SignedTx) UnmarshalText(b []byte) error {
	name, encoded, _ := strings.Cut(strings.TrimSpace(string(b)), ":")
	text, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || name == "" || len(text) == 0 {
		return errors.New("must be a validator's name, a colon, and the signed transaction's JSON in base64")
	}
	*t = SignedTx{name, string(text)}
	return nil
}
