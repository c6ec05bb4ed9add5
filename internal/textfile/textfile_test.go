package textfile

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTextIsReadAsMeantOrRefused(t *testing.T) {
	t.Parallel()
	for _, saved := range []string{"ab", "\ufeffab", "\xff\xfea\x00b\x00", "\xfe\xff\x00a\x00b"} {
		text, err := Read(strings.NewReader(saved), 1024)
		require.NoError(t, err)
		require.Equal(t, "ab", string(text))
	}
	for _, saved := range []string{"a\x00b\x00", "\x00a\x00b", "a\xe9"} {
		_, err := Read(strings.NewReader(saved), 1024)
		require.ErrorIs(t, err, ErrNotText)
	}
	_, err := ReadFile("/dev/zero", 1024)
	require.ErrorContains(t, err, "the limit of 1 KiB")
}

func TestALineHasNoControlCharacters(t *testing.T) {
	t.Parallel()
	require.Equal(t, "a b [2Jé", Line("a\nb\t\x1b[2J\u202eé"))
}
