package pool_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/pool"
)

const sample = `{"name":"p","provider":"x","types":[{"name":"a","resources":"cpus:1;mem:64","price":2}],"max":3,"idle_time":"1m30s"}`

func read(text string) (p pool.Pool, err error) {
	if err := json.Unmarshal([]byte(text), &p); err != nil {
		return p, err
	}
	return p, p.Validate()
}

func TestPool_RefusalNamesTheField(t *testing.T) {
	p, err := read(sample)
	require.NoError(t, err)
	assert.Equal(t, 90*time.Second, p.IdleTime)
	for _, c := range [][3]string{
		{`"name":"p"`, `"name":"9p"`, `name "9p": must be`},
		{`"provider":"x"`, `"provider":""`, "provider: is empty"},
		{`"max":3`, `"max":-1`, "max -1: is out of range"},
		{`"max":3`, `"min":0`, "max: is missing"},
		{`"max":3`, `"max":"3"`, `max "3": is not valid (allowed: a whole number`},
		{`"max":3`, `"max":2.5`, `max 2.5: is not valid (allowed: a whole number`},
		{`"max":3`, `"max":3,"roles":"a"`, `roles "a": is not valid (allowed: a list)`},
		{`"max":3`, `"max":3,"settings":{"a":[1]}`, `settings["a"] [1]: is not valid (allowed: a string)`},
		{`"max":3`, `"max":3,"min":4`, "min 4: is out of range"},
		{`"max":3`, `"max":3,"mix":1`, `pool: unknown field "mix" (allowed: idle_time, boot_timeout, name, provider, settings, types, min, max, roles, max_`},
		{`"price":2`, `"prize":2`, `types[0]: unknown field "prize" (allowed: name, resources, `},
		{`"price":2`, `"price":"$2"`, `types[0].price "$2": is not valid (allowed: a number)`},
		{`"price":2`, `"reclaimable":"yes"`, `types[0].reclaimable "yes": is not valid (allowed: true or false)`},
		{`"price":2}`, `"price":2},"b"`, `types[1] "b": is not valid (allowed: an object)`},
		{`"max":3`, `"max":3,"max_cost_per_hour":0`, "max_cost_per_hour 0: would mean no limit"},
		{`"max":3`, `"max":3,"roles":["/"]`, "roles[0]"},
		{`"max":3`, `"max":3,"min":2,"max_cost_per_hour":3`, "max_cost_per_hour 3: pays for fewer than 2"},
		{`"max":3`, `"max":3,"settings":{"a b":""}`, `settings: key "a b"`},
		{`"max":3`, `"max":3,"settings":{"a":"` + strings.Repeat("x", pool.MaxBytes) + `"}`, "bytes as JSON"},
		{`1m30s`, `soon`, `idle_time "soon": is not valid (allowed: a duration from 1s to 168h, such as 5m)`},
		{`"1m30s"`, `300`, `idle_time 300: is not valid (allowed: a duration`},
		{`1m30s`, `0s`, `idle_time "0s": is not valid (allowed: a duration`}, // it would mean up to 45 minutes
		{`1m30s`, `-1s`, "idle_time -1s: is out of range"},
		{`cpus:1;`, ``, `types[0].resources "mem:64"`},
		{`"price":2`, `"price":-1`, "types[0].price -1"},
		{`"price":2`, `"attributes":"meros.pool:q"`, "types[0].attributes: meros.pool is set by the pool"},
		{`"price":2}`, `"price":2},{"name":"A","resources":"cpus:1;mem:1"}`, `types[1].name "A": is used twice`},
	} {
		_, err := read(strings.Replace(sample, c[0], c[1], 1))
		assert.ErrorContains(t, err, c[2])
	}
}

// FuzzPool checks that a valid pool is stored without loss.
func FuzzPool(f *testing.F) {
	f.Add(sample)
	f.Fuzz(func(t *testing.T, text string) {
		p, err := read(text)
		if err != nil {
			return
		}
		stored, err := json.Marshal(p)
		require.NoError(t, err)
		back, err := read(string(stored))
		require.NoError(t, err)
		again, _ := json.Marshal(back)
		assert.Equal(t, string(stored), string(again))
	})
}
