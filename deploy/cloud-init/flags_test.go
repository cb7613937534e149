package cloudinit

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/pool"
)

const someFlags = "--image-registry docker.io --allow-root-tasks\r\n--image-registry=b.test --image-mirror docker.io=m.test"

func TestParseFlags(t *testing.T) {
	flags, err := ParseFlags(someFlags)
	require.NoError(t, err)
	require.Equal(t, map[string]any{"master": "m:1", "attributes": "", "allow-root-tasks": "true", "image-mirror": "docker.io=m.test",
		"image-registry": []string{"docker.io", "b.test"}}, slaveConfig(pool.Request{Masters: []string{"m:1"}}, flags))
	for text, want := range map[string]string{"--a=b c": `"c" is not a flag`, "--a 'b c'": "quotes", "--Master=x": "not a flag",
		"--attributes a:b": "--attributes is set by the pool"} {
		_, err := ParseFlags(text)
		require.ErrorContains(t, err, want)
	}
}

func FuzzParseFlags(f *testing.F) {
	f.Add(someFlags)
	f.Fuzz(func(t *testing.T, text string) {
		flags, _ := ParseFlags(text)
		again, err := ParseFlags(strings.Join(flags, " "))
		require.NoError(t, err)
		require.Equal(t, flags, again)
	})
}
