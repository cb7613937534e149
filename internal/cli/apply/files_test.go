package apply

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReadDefinitions(t *testing.T) {
	t.Parallel()
	laughs := "a0: &a0 [x, x, x, x, x, x, x, x]\n"
	for i := range 12 {
		laughs += fmt.Sprintf("a%d: &a%[1]d [%s]\n", i+1, strings.Repeat(fmt.Sprintf("*a%d, ", i), 8))
	}
	for text, want := range map[string]string{
		"\ufeff{\r\n\t\"id\": \"a\\/b\"\r\n}\r\n{\"name\": \"j\"}":           "-:1 app /a/b {\r\n\t\"id\": \"a\\/b\"\r\n}|-:4 job j {\"name\": \"j\"}",
		`[{"id": "p", "containers": []}, {"id": "g", "apps": []}]`:           `-:1 pod /p {"id": "p", "containers": []}|-:1 group /g {"id": "g", "apps": []}`,
		"{\"apps\": [\n{\"id\": \"a\"}]}":                                    `-:2 app /a {"id": "a"}`,
		"\ufeff---\r\nid: a\r\n---\r\n# nothing\r\n---\r\nname: j\r\n":       `-:2 app /a {"id":"a"}|-:6 job j {"name":"j"}`,
		"id: a\nenv: {A: 1.10, B: 0755, C: 2026-01-02, D: True, E: no, F: }": `-:1 app /a {"id":"a","env":{"A":1.10,"B":"0755","C":"2026-01-02","D":true,"E":"no","F":null}}`,
		"- &a {id: a, mem: 1}\n- {<<: *a, id: b}":                            `-:1 app /a {"id":"a","mem":1}|-:2 app /b {"id":"b","mem":1}`,
		"{id: a, cmd: x} # flow style":                                       `-:1 app /a {"id":"a","cmd":"x"}`,
		"[{id: a},\n {'name': j}]\n---\n{id: b}":                             `-:1 app /a {"id":"a"}|-:2 job j {"name":"j"}|-:4 app /b {"id":"b"}`,

		"{id: a, cmd: x":                 "is not YAML",
		`{"id": "a",}`:                   "-:1: is not JSON: JSON allows no trailing comma",
		"":                               "-: is empty",
		"{\n\"id\": \"a\",\n\"mem\" 1}":  "-:3: is not JSON",
		"{\n\"id\": \"a\"":               "-:2: is not JSON",
		"id: a\n\tmem: 1":                "-:2: is not YAML",
		"id: a\nid: b":                   "-:2: id: is there twice",
		"id: a\ncmd: \xff":               "-:2: is not valid UTF-8",
		"cmd: x":                         "-:1: has neither id",
		"cmd: x\nid: 7":                  "-:2: id: is 7",
		"id: A B":                        "-:1: id: ",
		"hello":                          `-:1: "hello": is not an app`,
		"- id: a\n- id: /a":              "-:2: app /a: is already defined at -:1",
		"- {id: g, apps: []}\n- id: g/a": "-:2: app /g/a: id: is inside the group at -:1",
		strings.Repeat("[", 200):         "-:1: is nested too deeply",
		"a: &a\n  b: *a":                 "is nested too deeply",
		"a: &a\n  <<: *a":                "is nested too deeply",
		laughs:                           "the file expands to too much",
	} {
		defs, problems := readDefinitions(strings.NewReader(text), []string{"-"})
		if len(problems) > 0 {
			require.Contains(t, problems[0], want, "%.80q", text)
			continue
		}
		var got []string
		for _, d := range defs {
			got = append(got, fmt.Sprintf("%s %s %s %s", d.at(""), d.kind, d.id, d.raw))
		}
		require.Equal(t, want, strings.Join(got, "|"))
	}
}

func TestLineOf(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"id: a\nchecks:\n- x: 1\n- x: 1\n  port:\n    2", "{\"id\": \"a\",\n\"checks\": [\n{\"x\": 1},\n{\"x\": 1,\n\"port\":\n2}]}"} {
		docs, err := parseDocuments([]byte(text), false)
		require.NoError(t, err)
		for field, line := range map[string]int{"/checks/1/port": 5, "Checks[1].port": 5, "/checks/1/none": 4, "/checks/7": 2, "/none": 1, "": 1} {
			require.Equal(t, line, docs[0].lineOf(field), field)
		}
	}
}

func FuzzParseDocuments(f *testing.F) {
	for _, seed := range []string{`{"id": "a", "x": [1, {}]} []`, "- &a {id: a}\n- {<<: [*a], b: !!int 1}\n---\nname: j", "{a: 1}"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		docs, _ := parseDocuments(text, true)
		for _, doc := range docs {
			for _, v := range splitDocument(doc) {
				require.True(t, json.Valid(v.raw), "%s", v.raw)
				_, _ = classify(v)
			}
		}
	})
}
