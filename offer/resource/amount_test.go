package resource_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/resource"
)

func TestParseNumberForms(t *testing.T) {
	for text, want := range map[string]string{"1e3": "1000", "1.5E+2": "150", "5e-1": "0.5", ".5": "0.5", "2.": "2", "2.00000": "2", "+4": "4",
		"1000e-6": "0.001"} {
		r, err := resource.Parse("cpus:" + text)
		require.NoError(t, err, text)
		require.Equal(t, "cpus:"+want, r.String())
	}
	for text, want := range map[string]string{"1e-4": "at most 3 decimals", "1e100": "must be at most", "1e999": "decimal number", "e3": "decimal number",
		".": "decimal number", "-1e3": "negative", "1e": "decimal number", "1.2.3": "decimal number", "NaN": "decimal number"} {
		_, err := resource.Parse("cpus:" + text)
		require.ErrorContains(t, err, want, text)
		require.ErrorContains(t, err, `cpus "`+text+`"`)
	}
}

func TestParseWithNamesKeepsZeroAmounts(t *testing.T) {
	for _, text := range []string{"mem:0;cpus(db):1;ports:[];cpus:0",
		`[{"name":"mem","type":"scalar","scalar":{"value":0}},{"name":"cpus","type":"SCALAR","role":"db","scalar":{"value":1.0E0}},
		{"name":"ports","type":"RANGES","ranges":{}}]`} {
		r, names, err := resource.ParseWithNames(text)
		require.NoError(t, err)
		require.Equal(t, "cpus(db):1", r.String())
		require.Equal(t, []string{"cpus", "mem", "ports"}, names)
	}
}
