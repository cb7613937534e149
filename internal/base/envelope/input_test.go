package envelope

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInputsAgree(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want bool
	}{
		{`{"a":1}`, `{"a":1,"b":2}`, true}, {`{"a":1,"b":2}`, `{"b":2,"c":3}`, true}, {`[{"a":{"x":1}}]`, `[{"a":{"x":1,"y":[]}}]`, true},
		{`{"a":1}`, `{"a":2,"b":2}`, false}, {`[1]`, `[1,2]`, false}, {`{"a":null}`, `{"a":{}}`, false}, {`{}`, `[]`, false}, {`1`, `"1"`, false},
		{`9007199254740993`, `9007199254740992`, false}, {`{"a":1}`, `{"b":1}`, false}, {`{}`, `{"b":1}`, true}, {`x`, `y`, false}, {`x`, `"x"`, false},
	} {
		a, b := []byte(c.a), []byte(c.b)
		require.Equal(t, [2]bool{c.want, c.want}, [2]bool{InputsAgree(a, b), InputsAgree(b, a)}, c)
	}
}

func FuzzInputsAgree(f *testing.F) {
	f.Add([]byte(`{"a":[1,{"b":null}]}`), []byte(`{"a":[1,{}],"c":"d"}`))
	f.Fuzz(func(t *testing.T, a, b []byte) {
		require.True(t, InputsAgree(a, a))
		require.Equal(t, InputsAgree(a, b), InputsAgree(b, a))
	})
}
