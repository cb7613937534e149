package apply

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

func TestParseDocuments_NamesTheMistake(t *testing.T) {
	for text, want := range map[string]string{
		"```yaml\nid: a\n```\n":            "1: is a Markdown code fence",
		"{\n\u00a0 \"id\": \"a\"}":         "2: has no-break spaces",
		"id: a\nenv:\n\u00a0 A: b\n":       "3: has no-break spaces",
		"id:\u00a0a\n":                     "1: has no-break spaces",
		"// web\n{\"id\": \"web\"}":        "1: is not JSON: JSON allows no comments",
		"{}\n{\n  \"id\": \"web\",\n}":     "3: is not JSON: JSON allows no trailing comma",
		"name: a\nschedule: */5 * * * *\n": "2: is not YAML: a value that begins with * must be put in quotes",
		"id: a\nenv:\n\tA: b\n":            "3: is not YAML: the line is indented with a tab",
	} {
		_, err := parseDocuments([]byte(text), false)
		require.ErrorContains(t, err, want)
	}
}

// The bound on what aliases add does not count the values that are written out.
func TestYAMLToJSON_ManyValues(t *testing.T) {
	var doc yaml.Node
	require.NoError(t, yaml.Unmarshal([]byte("["+strings.Repeat("1,", maxYAMLValues)+"]"), &doc))
	text, err := YAMLToJSON(doc.Content[0], 1<<20)
	require.NoError(t, err)
	require.Len(t, text, 2*maxYAMLValues+1)
}
