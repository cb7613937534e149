package admin

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/jsonquoted"
	"github.com/meros-project/meros/offer/access"
)

const somePolicy = `rules:
  - principals: [a, "7"]
    grant: admin
limits: [{principals: [b], rate: 2.5, burst: 10}]
admission: [{principals: [b], limits: {cpus: 0.5}, endless: false, disk_io: {iops: 500}}]
`

func withInput(text string) *cobra.Command {
	cmd := &cobra.Command{}
	cmd.SetIn(strings.NewReader(text))
	return cmd
}

func TestQuotedNumbers(t *testing.T) {
	plainValue := regexp.MustCompile(`(: ?)([\d.]+|false)`)
	want, err := ParsePolicy([]byte(somePolicy))
	require.NoError(t, err)
	asJSON, err := json.Marshal(want)
	require.NoError(t, err)
	for _, text := range []string{somePolicy, string(asJSON)} {
		got, err := ParsePolicy([]byte(plainValue.ReplaceAllString(text, `$1"$2"`)))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	p, err := parsePool([]byte(somePool + "    price: '0.25'\n    zone: '1'\nMin: \"2.0\"\n"))
	require.NoError(t, err)
	require.Equal(t, []any{2, 0.25, "1", "100"}, []any{p.Min, p.Types[0].Price, p.Types[0].Zone, p.Types[0].Settings["disk_gib"]})
	for _, bad := range []string{"'1.5'", "''", "'null'", "'1,0'"} {
		_, err = parsePool([]byte(somePool + "min: " + bad))
		require.ErrorContains(t, err, "allowed: a whole number", bad)
	}
}

// Each space of a file is replaced in turn.
func TestNoBreakSpace_IsNamed(t *testing.T) {
	for text, read := range map[string]func(string) (any, error){
		somePool:   func(text string) (any, error) { return readPool(withInput(text), "-") },
		somePolicy: func(text string) (any, error) { return readPolicy(withInput(text), "-") },
	} {
		for i, r := range text {
			if r == ' ' {
				pasted := text[:i] + "\u00a0" + text[i+1:]
				_, err := read(pasted)
				assert.ErrorContains(t, err, fmt.Sprintf("line %d: has a no-break space", 1+strings.Count(text[:i], "\n")), "%q", pasted)
			}
		}
		_, err := read("# a\u00a0comment\n" + text)
		require.NoError(t, err)
	}
}

func FuzzUnquoteNumbers(f *testing.F) {
	f.Add([]byte(`{"caps": [{"apps": "4"}], "admission": [{"endless": "true", "limits": {"mem": "1e3"}}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		require.Equal(t, json.Valid(text), json.Valid(jsonquoted.Unquote[access.Policy](text)))
	})
}
