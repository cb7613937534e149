package cmdutil

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzInMB(f *testing.F) {
	for _, seed := range []string{"", "1G", "0.0001k", "99999999999999999999T", "mem:1G", "1 GiB", "1\u212a"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got := inMB(text); got != text {
			n, err := strconv.ParseFloat(got, 64)
			require.NoError(t, err)
			require.False(t, strings.HasPrefix(got, "-"), n)
			require.Equal(t, "mem:"+got, ListInMB("mem:"+text))
		}
	})
}
