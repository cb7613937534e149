package controller

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
)

type inner struct {
	N int `json:"n,omitzero"`
}

type outer struct {
	inner
	Struct  inner            `json:"struct,omitzero"`
	Pointer *outer           `json:"pointer,omitzero"`
	Map     map[string]inner `json:"map,omitzero"`
	List    []inner          `json:"list,omitzero"`
	Opaque  json.RawMessage  `json:"opaque,omitzero"`
}

func TestKeepUnknown(t *testing.T) {
	for _, c := range []struct{ stored, written, want string }{
		{`{"N":1,"x":9007199254740993}`, `{}`, `{"x":9007199254740993}`},
		{`{"x":1,"n":1}`, `{"n":1}`, `{"x":1,"n":1}`},
		{`{"STRUCT":{"n":1,"x":1}}`, `{}`, `{"struct":{"x":1}}`},
		{`{"pointer":{"x":1}}`, `{"pointer":{"n":2}}`, `{"pointer":{"n":2,"x":1}}`},
		{`{"pointer":{"x":1}}`, `{}`, `{}`},
		{`{"map":{"a":{"x":1},"b":{"x":2}}}`, `{"map":{"a":{"n":1}}}`, `{"map":{"a":{"n":1,"x":1}}}`},
		{`{"list":[{"n":0,"x":1}]}`, `{"n":1,"list":[{}]}`, `{"list":[{"n":0,"x":1}],"n":1}`},
		{`{"list":[{"n":1}],"x":1}`, `{"list":[]}`, `{"list":[],"x":1}`},
		{`{"opaque":{"x":1}}`, `{"opaque":{}}`, `{"opaque":{}}`},
	} {
		got, err := keepUnknown("spec", []byte(c.stored), []byte(c.written), reflect.TypeFor[outer]())
		require.NoError(t, err)
		require.Equal(t, c.want, string(got), c.stored)
	}
	_, err := keepUnknown("spec", []byte(`{"list":[{},{"x":1}]}`), []byte(`{"list":[{}]}`), reflect.TypeFor[outer]())
	require.ErrorContains(t, err, "would drop spec.list[1].x")

	got := dropUnchangedUnknown([]byte(`{"x":1,"y":1}`), []byte(`{"x":1,"y":2,"z":1}`), reflect.TypeFor[outer]())
	require.Equal(t, `{"y":2,"z":1}`, string(got), "the strict decoder must see what the caller has changed")
}

// A pass must be able to change the fields of an embedded struct that has a tag and an unexported type.
func TestKeepUnknown_KnowsATaggedEmbeddedStruct(t *testing.T) {
	type status struct {
		inner `json:"step"`
	}
	got, err := keepUnknown("status", []byte(`{"step":{"n":1}}`), []byte(`{"step":{"n":2}}`), reflect.TypeFor[status]())
	require.NoError(t, err)
	require.Equal(t, `{"step":{"n":2}}`, string(got))
}

func TestAdmit_LetsANewerCallerClearAField(t *testing.T) {
	s := &schema{spec: reflect.TypeFor[inner](), status: reflect.TypeFor[int](), admitKnown: new(Kind[inner, int]).admit}
	spec, _, err := s.admit(&controllercore.Record{Spec: []byte(`{"x":1,"y":1}`), Status: []byte("0")}, []byte(`{"N":2.0,"y":1}`), true)
	require.NoError(t, err)
	require.Equal(t, `{"n":2,"y":1}`, string(spec))
}

// Whatever is stored, the result decodes as what was written.
func FuzzKeepUnknown(f *testing.F) {
	f.Add(`{"x":1,"map":{"a":{"x":1}},"struct":[],"pointer":{"list":[{"y":1}]}}`, `{"map":{"a":{"n":1}},"pointer":{"list":[{}]}}`)
	f.Fuzz(func(t *testing.T, stored, text string) {
		var want, got outer
		if json.Unmarshal([]byte(text), &want) != nil || !json.Valid([]byte(stored)) {
			return
		}
		written, _ := json.Marshal(want)
		if merged, err := keepUnknown("spec", []byte(stored), written, reflect.TypeFor[outer]()); err == nil {
			require.NoError(t, json.Unmarshal(merged, &got))
			again, _ := json.Marshal(got)
			require.Equal(t, parseTree(written), parseTree(again))
		}
	})
}

func TestShape_Supersedes(t *testing.T) {
	of := func(version int, spec any, inputs ...Input) shape {
		return (&schema{version: version, spec: reflect.TypeOf(spec), status: reflect.TypeFor[int](), inputs: inputs}).shape()
	}
	ascending := []shape{of(0, inner{}), of(0, outer{}), of(0, outer{}, load), of(1, inner{})}
	for i, a := range ascending {
		for j, b := range ascending {
			require.Equal(t, i > j, a.supersedes(b), "%d over %d", i, j)
		}
	}
	a, b := of(0, inner{}, load), of(0, outer{})
	require.False(t, a.supersedes(b) || b.supersedes(a), "each has a field that the other lacks")
}
