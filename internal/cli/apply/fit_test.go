package apply

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/resource"
)

func TestPlace_CountsPorts(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]string{
		`"requirePorts":true,"portDefinitions":[{"port":80}]`:    "does not fit: no active slave has cpus:1;mem:128;ports:[80-80]",
		`"requirePorts":true,"portDefinitions":[{"port":31000}]`: "would wait: there is room for 1 of 2 x cpus:1;mem:128;ports:[31000-31000]",
		`"portDefinitions":[{"port":0},{"port":0},{"port":0}]`:   "does not fit: no active slave has cpus:1;mem:128, and ports of any number: 3",
		`"portDefinitions":[{"port":80}]`:                        "fits: 2 x cpus:1;mem:128",
	} {
		def := []byte(`{"id":"/web","cmd":"serve","instances":2,` + fields + `}`)
		each, n := sizeOf(kindApp, def)
		rooms := []*room{{total: size{4, 1024}, free: size{4, 1024}, ports: resource.Ranges{{Begin: 31000, End: 31001}}}}
		require.Equal(t, want, place(rooms, each, portsOf(kindApp, def), n, true).Text)
	}
}
