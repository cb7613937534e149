package admin

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSecret_WarnsAboutAccidents(t *testing.T) {
	for value, want := range map[string]string{"\xff\xfea\x00": "UTF-16", "a \r\n": "blank", "a\r\n\r\n": "empty line",
		"a b\n": "^$", "a\nb\n": "^$", "\x80 ": "^$"} {
		require.Regexp(t, want, oddityOf(trimLine([]byte(value))), "%q", value)
	}
}
