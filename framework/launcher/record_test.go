package launcher

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer/resource"
)

// fill sets every field below v to something that is not zero.
func fill(t *testing.T, v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			require.True(t, v.Type().Field(i).IsExported(), "%v cannot be stored", v.Type())
			fill(t, v.Field(i))
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(t, v.Elem())
	case reflect.Slice:
		if v.Type() == reflect.TypeFor[resource.Resources]() {
			v.Set(reflect.ValueOf(resource.Must("cpus:0.5;ports:[1-3]")))
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(t, v.Index(0))
	case reflect.String:
		v.SetString("a\"\né")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Float64:
		v.SetFloat(1.5)
	default:
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	}
}

// It fails when a field is added to a task that the store would lose.
func TestSparseKeepsEveryField(t *testing.T) {
	t.Parallel()
	var want, got struct {
		Spec spec
		End  end
	}
	fill(t, reflect.ValueOf(&want).Elem())
	require.NoError(t, json.Unmarshal(encode(nil, &want), &got))
	require.Equal(t, want, got)
}

func FuzzDecode(f *testing.F) {
	task := `{"Task":{"Task":{"ID":"a","Resources":[{"name":"cpus","type":"SCALAR","scalar":{"value":1}}],"Command":{"Value":"x"}},"After":["b"]}}`
	f.Add([]byte(`{"Spec":` + task + `,"At":[{"Task":"a"}]}`))
	f.Add([]byte(`{"Ended":1,"Group":true,"Ends":[{"Member":"m","State":"TASK_FAILED"}]}`))
	f.Add([]byte(`{"Stream":1,"Seq":1,"Calls":[{"N":1,"Specs":[` + task + `],"Action":{"Wait":"a"}}],"Replies":[{"Err":"x","Is":9}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, _, err := decodeRecord("a", data); err == nil {
			if r.Ended != 0 {
				require.True(t, r.result("a").State.Terminal())
			}
		}
		if frame, err := decodeFrame(data, core.Config{}); err == nil {
			for _, c := range frame.Calls {
				require.True(t, c.err != nil || c.call != nil)
			}
			for _, r := range frame.Replies {
				require.Equal(t, r.Err != "", r.err() != nil)
			}
		}
	})
}
