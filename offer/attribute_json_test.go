package offer_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

const attributesJSON = `[{"name":"rack","type":"TEXT","text":{"value":"r1"}},{"name":"level","type":"scalar","scalar":{"value":1e1}},
	{"name":"slots","type":"RANGES","ranges":{"range":[{"begin":5,"end":6},{"begin":1,"end":2}]}}]`

func TestParseAttributesJSON(t *testing.T) {
	want, err := offer.ParseAttributes("rack:r1;level:10;slots:[1-2,5-6]")
	require.NoError(t, err)
	got, err := offer.ParseAttributes(attributesJSON)
	require.NoError(t, err)
	require.Equal(t, want, got)
	for text, why := range map[string]string{`[{"name":"a","type":"SET"}]`: `type is "SET"`, `[1]`: "JSON array", "rack:r7\nzone:north": "control characters",
		`[{"name":"a","type":"SCALAR","scalar":{}}]`: "has 0 values", `[{"name":"a","type":"RANGES","ranges":{"range":[{"begin":2}]}}]`: "2-0"} {
		_, err := offer.ParseAttributes(text)
		require.ErrorContains(t, err, why)
	}
}

func FuzzParseAttributesJSON(f *testing.F) {
	f.Add(attributesJSON)
	f.Fuzz(func(t *testing.T, text string) {
		if list, err := offer.ParseAttributes(text); err == nil {
			require.NoError(t, offer.ValidateAttributes(list))
		}
	})
}
