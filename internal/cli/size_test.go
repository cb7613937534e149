package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSize_FlagsTakeUnits(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"run --mem 1G": "1024", "run --mem 1.5gib": "1536", "run --mem 512MB": "512", "run --mem 512K": "0.5", "run --mem 1k": "0.001",
		"run --mem 64": "64", "run --mem 1X": "1X", "run --mem -1G": "-1G", "run --disk 2Ti": "2097152", "run --keep-output 100M": "100",
		"slave --image-disk 2G": "2048", "slave --task-disk 1G": "1024", "slave --fetch-cache 1G": "1024", "slave --output-size 1G": "1024",
		"master --audit-log-size 1G": "1024", "master --record-mib 1G": "1024", "chronos --mesos-task-mem 1G": "1024",
		"slave --resources cpus:2;mem(web):1G;disk:1T;gpumem:1G": "cpus:2;mem(web):1024;disk:1048576;gpumem:1G",
		"quota --limit mem:4GiB":                                 "mem:4096",
	} {
		words := strings.Fields(line)
		cmd, _, err := NewRoot().Find(words[:1])
		require.NoError(t, err)
		require.NoError(t, cmd.ParseFlags(words[1:]), line)
		assert.Equal(t, want, cmd.Flags().Lookup(words[1][2:]).Value.String(), line)
	}
}
