package syntax

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

var mistakes = map[string]string{
	"// an app\n{}":                    "1 JSON allows no comments",
	"{\n  /* why */ \"a\": 1}":         "2 JSON allows no comments",
	"{\n  \"a\": [1],\n}":              "2 JSON allows no trailing comma before }",
	"[\n1,\n2,\n\n]":                   "3 JSON allows no trailing comma before ]",
	"{\n'a': 1}":                       "2 JSON needs double quotes, not single ones",
	"{\n\"a\": 1,":                     "2 unexpected end of JSON input",
	"name: a\nschedule: */5 * * * *\n": `2 a value that begins with * must be put in quotes: "*/5 * * * *"`,
	"schedule: * * * * *\n":            `1 a value that begins with * must be put in quotes: "* * * * *"`,
	"name: a\nschedule: @daily\n":      `2 a value that begins with @ must be put in quotes: "@daily"`,
	"id: a\nenv:\n\tA: b\n":            "3 the line is indented with a tab; YAML needs spaces",
	"env:\n  A: b\n\n\tC: d\n":         "4 the line is indented with a tab; YAML needs spaces",
	"id: a\ncmd: *missing\n":           "1 unknown anchor 'missing' referenced",
}

func explain(text []byte) (int, string) {
	if LooksLikeJSON(text) {
		return JSON(text)
	}
	if err := yaml.Unmarshal(text, new(yaml.Node)); err != nil {
		return YAML(text, err)
	}
	return 0, ""
}

func TestExplain_CommonMistakes(t *testing.T) {
	for text, want := range mistakes {
		for _, text := range []string{text, strings.ReplaceAll(text, "\n", "\r\n")} {
			line, cause := explain([]byte(text))
			require.Equal(t, want, fmt.Sprint(line, " ", cause), text)
		}
	}
}

func FuzzExplain(f *testing.F) {
	for text := range mistakes {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		line, cause := explain(text)
		require.Equal(t, line == 0, cause == "")
	})
}
