package marathon

import (
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/internal/marathoncore"
)

const marathonKeysFile = "testdata/marathon-keys.txt"

// setEveryField makes v and everything in it non-zero, so that JSON omits no key.
func setEveryField(v reflect.Value) {
	switch {
	case !v.CanSet():
	case v.Kind() == reflect.Struct:
		for n := range v.NumField() {
			setEveryField(v.Field(n))
		}
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		setEveryField(v.Elem())
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setEveryField(v.Index(0))
	case v.Kind() == reflect.Map:
		value := reflect.New(v.Type().Elem()).Elem()
		setEveryField(value)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("NAME").Convert(v.Type().Key()), value)
	case v.Kind() == reflect.String:
		v.SetString("x")
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.CanFloat():
		v.SetFloat(1)
	}
}

// collectKeys adds the keys of the objects in decoded JSON, by the objects' paths.
func collectKeys(keys map[string][]string, path string, v any) {
	list, _ := v.([]any)
	for _, item := range list {
		collectKeys(keys, path, item)
	}
	object, _ := v.(map[string]any)
	for key, value := range object {
		keys[path] = append(keys[path], key)
		collectKeys(keys, path+"."+key, value)
	}
}

// marathon-python fails on a key that it does not know, so StrictCompat must hide each of ours.
func TestStrictCompat_LeavesOnlyMarathonsKeys(t *testing.T) {
	text, err := os.ReadFile(marathonKeysFile)
	require.NoError(t, err)
	known := map[string][]string{}
	for line := range strings.Lines(string(text)) {
		if path, keys, found := strings.Cut(line, ":"); found && !strings.HasPrefix(line, "#") {
			known[path] = strings.Fields(keys)
		}
	}

	var answers struct {
		App        marathontypes.App        `json:"app"`
		Pod        marathoncore.PodStatus   `json:"pod"`
		Deployment marathontypes.Deployment `json:"deployment"`
	}
	setEveryField(reflect.ValueOf(&answers).Elem())
	_, err = json.Marshal(answers)
	require.NoError(t, err)
	plain, _ := withoutExtensions(answers)
	shown := map[string][]string{}
	for name, answer := range plain.(map[string]any) {
		collectKeys(shown, name, answer)
	}

	for _, path := range slices.Sorted(maps.Keys(shown)) {
		assert.ElementsMatch(t, known[path], shown[path], "keys of %s: add a key of ours to extensions in strict_compat.go, "+
			"and one of the original Marathon to %s", path, marathonKeysFile)
	}
	require.Len(t, shown, len(known), "%s lists an object that is not shown", marathonKeysFile)
}
