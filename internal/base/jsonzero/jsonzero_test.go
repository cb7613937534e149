package jsonzero

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

var withoutZeros = map[string]string{
	`{"A":1,"B":""}`: `{"A":1}`,
	`{"A":0,"B":false,"C":2,"D":null,"E":[]}`:     `{"C":2}`,
	`{"At":"0001-01-01T00:00:00Z"}`:               `{}`,
	`{"A":1,"New":{"B":0,"C":{"D":""}},"E":2}`:    `{"A":1,"E":2}`,
	`[0,"",{"A":0},null]`:                         `[0,"",{},null]`,
	`{"A":10,"B":0.5,"C":[0],"D":"0"}`:            `{"A":10,"B":0.5,"C":[0],"D":"0"}`,
	`{"A":"{\"B\":0}","C\"\\":0,"D":",\"E\":\""}`: `{"A":"{\"B\":0}","D":",\"E\":\""}`,
	"f\n" + `{"A":0,"B":1}`:                       "f\n" + `{"B":1}`,
	`0`:                                           `0`,
	`{"A":"`:                                      `{"A":"`,
}

func TestWithoutZeros(t *testing.T) {
	for text, want := range withoutZeros {
		require.Equal(t, want, string(WithoutZeros([]byte(text))), text)
	}
}

// pruned is WithoutZeros for a decoded value.
func pruned(v any) any {
	switch v := v.(type) {
	case []any:
		for i := range v {
			v[i] = pruned(v[i])
		}
	case map[string]any:
		maps.DeleteFunc(v, func(_ string, member any) bool {
			text, _ := json.Marshal(pruned(member))
			return slices.Contains([]string{`""`, `0`, `false`, `null`, `[]`, `{}`, `"0001-01-01T00:00:00Z"`}, string(text))
		})
	}
	return v
}

func FuzzWithoutZeros(f *testing.F) {
	for text := range withoutZeros {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		before := bytes.Clone(text)
		WithoutZeros(text)
		require.Equal(t, before, text)

		var tree any
		if json.Unmarshal(text, &tree) != nil {
			return
		}
		compact, _ := json.Marshal(tree)
		want, _ := json.Marshal(pruned(tree))
		require.Equal(t, string(want), string(WithoutZeros(compact)))
	})
}

func TestDifferInAddedZeros(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{`{"A":1}`, `{"A":1}`}:                               true,
		{`{"A":1}`, `{"A":1,"B":{"C":0}}`}:                   true,
		{`[{"A":1,"B":0}]`, `[{"A":1}]`}:                     true,
		{`{"A":1}`, `{"A":1,"B":2}`}:                         false,
		{`{"In":{"eu":{}}}`, `{"In":{"us":{}}}`}:             false,
		{`[{"dry":false}]`, `[{"force":false}]`}:             false,
		{`{"A":9007199254740993}`, `{"A":9007199254740992}`}: false,
	} {
		require.Equal(t, want, DifferInAddedZeros([]byte(pair[0]), []byte(pair[1])), pair)
	}
}

func BenchmarkWithoutZeros(b *testing.B) {
	for _, n := range []int{10, 10_000} {
		text, _ := json.Marshal(slices.Repeat([]struct {
			Name       string
			Size, Zero int
		}{{Name: "report", Size: 12}}, n))
		b.Run(fmt.Sprint(len(text), "B"), func(b *testing.B) {
			for b.Loop() {
				WithoutZeros(text)
			}
		})
	}
}
