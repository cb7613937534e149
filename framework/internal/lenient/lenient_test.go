package lenient

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestCleanAccepts(t *testing.T) {
	for _, doc := range []string{`1`, ` "a" `, `{}`, "{\r\n\"a\": [1, {\"a\": null}],\r\n\"b\": true}\r\n", `{"a":1,"a":1}`,
		`["\ud83d\ude00","\\ud800","\"","` + "\uFFFD" + `"]`} {
		got, p := Clean([]byte("\uFEFF" + doc))
		require.Nil(t, p, doc)
		require.Equal(t, doc, string(got))
	}
}

func TestCleanRejects(t *testing.T) {
	for doc, want := range map[string]string{
		``:                             " is not JSON",
		`{} {}`:                        " is not JSON",
		"\xff\xfe{\x00}\x00":           " is UTF-16",
		`{"a":[0,{"b":1,"\u0062":2}]}`: "/a/1/b appears twice, as 1 and as 2",
		"{\"cmd\":\"caf\xe9\"}":        "/cmd contains the byte 0xe9",
		"{\"caf\xe9\":1}":              " has a key that contains the byte 0xe9",
		`["\ud800"]`:                   `/0 contains the unpaired surrogate \ud800`,
		`["\ude00\ud83d"]`:             "unpaired surrogate",
		strings.Repeat("[", MaxDepth+1) + strings.Repeat("]", MaxDepth+1): "nested too deeply",
	} {
		_, p := Clean([]byte(doc))
		require.NotNil(t, p, doc)
		require.Contains(t, p.Path+" "+p.Message, want)
	}
}

func TestInteger(t *testing.T) {
	for raw, want := range map[string]int64{"2": 2, "2.0": 2, "-2e1": -20, "20E-1": 2, "9223372036854775807": math.MaxInt64} {
		got, ok := Integer([]byte(raw))
		require.True(t, ok, raw)
		require.Equal(t, want, got)
	}
	for _, raw := range []string{"1.5", "1e99", `"2"`, "null", "true", ""} {
		_, ok := Integer([]byte(raw))
		require.False(t, ok, raw)
	}
}

func TestText(t *testing.T) {
	var got []Text
	require.NoError(t, json.Unmarshal([]byte(`["a",1.50,-1,true]`), &got))
	require.Equal(t, []Text{"a", "1.50", "-1", "true"}, got)
	require.Error(t, json.Unmarshal([]byte(`[{}]`), &got))
}

func TestWarningHeaders(t *testing.T) {
	require.Equal(t, []string{`299 - "\"a\"\r\n\u00e9"`}, WarningHeaders([]string{"\"a\"\r\né"}))
	many := WarningHeaders(slices.Repeat([]string{"a"}, 25))
	require.Equal(t, []string{`299 - "and 5 more"`}, many[maxWarnings:])
}

func TestDockerSet(t *testing.T) {
	var d Docker
	for _, p := range [][2]string{{"label", "a=b=c"}, {"label", "d"}, {"env", "A="}, {"hostname", "h"}, {"user", "u"}, {"workdir", "/srv/"},
		{"ulimit", "nofile=1"}, {"ulimit", "memlock=-1:-1"}, {"ulimit", "nofile=10:20"}, {"shm-size", "1.5GB"}} {
		require.NoError(t, d.Set(p[0], p[1]))
	}
	require.Equal(t, Docker{Labels: [][2]string{{"a", "b=c"}, {"d", ""}}, Env: [][2]string{{"A", ""}}, Hostname: "h", User: "u", WorkingDir: "/srv",
		Ulimits: []offer.Rlimit{{Name: "memlock", Soft: math.MaxUint64, Hard: math.MaxUint64}, {Name: "nofile", Soft: 10, Hard: 20}}, ShmSize: 3 << 29}, d)
	require.Equal(t, ErrIgnored, d.Set("log-opt", "max-size=1m"))
	require.ErrorContains(t, d.Set("cap-add", "SYS_ADMIN"), "is not supported")
	for _, p := range [][2]string{{"label", "=b"}, {"env", "A"}, {"env", "A=\x00"}, {"workdir", "srv"}, {"ulimit", "nofile=2:1"}, {"ulimit", "rtprio=1"},
		{"shm-size", "NaN"}, {"shm-size", ""}} {
		require.ErrorContains(t, d.Set(p[0], p[1]), "must be", p)
	}
}

func FuzzClean(f *testing.F) {
	f.Add([]byte(`{"a":[1,"\ud83d\ude00\n"],"a":{}}`))
	f.Fuzz(func(t *testing.T, doc []byte) {
		if clean, p := Clean(doc); p == nil {
			require.True(t, json.Valid(clean) && utf8.Valid(clean))
		}
	})
}

func FuzzDockerSet(f *testing.F) {
	f.Add("ulimit", "nofile=1:2")
	f.Add("shm-size", "1g")
	f.Fuzz(func(t *testing.T, key, value string) {
		var d Docker
		if d.Set(key, value) != nil {
			require.Zero(t, d)
		}
		require.LessOrEqual(t, d.ShmSize, uint64(1<<40))
	})
}
