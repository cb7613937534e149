package jsonlimit

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheck(t *testing.T) {
	l := Limits{Entries: 3, Total: 6, Text: 5, Lists: []List{{"jobs", 2}}, Opaque: []string{"input"}}
	for doc, want := range map[string]string{
		`[[ ],[],[1,2,3]]`:                            "",
		`["[,,,,", "\"\\\u00e912"]`:                   "",
		`{"input":[1,2,3,4,"a long ]"],"jobs":[1,2]}`: "",
		`]],"`:                                        "",
		`[1,2,3,4]`:                                   "the top level has too many entries (allowed: at most 3)",
		`{"a":[0,{"b":1,"c":1,"d":1,"e":1}]}`:         `field "a[1]" has too many entries`,
		`[[1,2,3],[1,2]]`:                             "at most 6 in all lists",
		"\ufeff{\"JOBſ\" :\r\n[0,0,0]}":               "at most 2)",
		`{"input":{},"j\u006fbs":[0,0,0]}`:            "at most 2)",
		`[{"jobs":[0,0]},{"jobs":[0]}]`:               `"[1].jobs" has too many entries (allowed: at most 2)`,
		`{"a":"input","b":"123456"}`:                  `field "b" has 6 bytes (allowed: at most 5)`,
		`{"123456":0}`:                                "has 6 bytes",
		strings.Repeat(`{"a":`, MaxDepth+1):           "nested too deeply",
		`{"input":[` + strings.Repeat("0,", MaxTotal): `"input" has too many values`,
	} {
		if err := l.Check([]byte(doc)); want == "" {
			require.NoError(t, err, "%.80s", doc)
		} else {
			require.ErrorContains(t, err, want, "%.80s", doc)
		}
	}
}

// Check counts the entries of lists exactly as encoding/json finds them.
func FuzzCheck(f *testing.F) {
	f.Add([]byte(`{"a":[1,"\\",[ ],{"b\"":[null,",]"]}],"c":{}}`))
	f.Add([]byte(`{"a":"\`))
	f.Fuzz(func(t *testing.T, doc []byte) {
		_ = Limits{Text: 9, Lists: []List{{"b", 1}}, Opaque: []string{"a"}}.Check(doc)
		if !json.Valid(doc) || len(doc) > 2*MaxDepth {
			return
		}
		d, entries, inList := json.NewDecoder(bytes.NewReader(doc)), 0, []bool{false}
		d.UseNumber()
		for token, err := d.Token(); err == nil; token, err = d.Token() {
			if token == json.Delim(']') || token == json.Delim('}') {
				inList = inList[:len(inList)-1]
				continue
			}
			if inList[len(inList)-1] {
				entries++
			}
			if delim, opens := token.(json.Delim); opens {
				inList = append(inList, delim == '[')
			}
		}
		require.NoError(t, Limits{Total: entries}.Check(doc))
		if entries > 1 {
			require.Error(t, Limits{Total: entries - 1}.Check(doc))
		}
	})
}
