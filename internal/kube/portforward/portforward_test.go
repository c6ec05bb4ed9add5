package portforward

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhatAConnectionReads(t *testing.T) {
	t.Parallel()
	const ports = "\x82\x03\x00\x21\x68" + "\x82\x03\x01\x21\x68"
	for frames, want := range map[string]string{
		"\x02\x02\x00a" + "\x8a\x00" + "\x80\x01b" + "\x82\x00" + "\x88\x00": "ab",
		"\x82\x08\x01refused":                      "refused",
		"\x82\x7f\xff\xff\xff\xff\xff\xff\xff\xff": errFrame.Error(),
		"\x82\x05\x00a":                            io.ErrUnexpectedEOF.Error(),
	} {
		got, err := io.ReadAll(&conn{socket: socket{in: bufio.NewReader(strings.NewReader(ports + frames))}, skip: [2]int{portBytes, portBytes}})
		if err != nil {
			got = []byte(err.Error())
		}
		require.Equal(t, want, string(got))
	}
}
