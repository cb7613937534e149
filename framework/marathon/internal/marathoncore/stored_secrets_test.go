package marathoncore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// The fixture is a store as this package first wrote it for the following app, before an instance
// had a place:
//
//	{"id":"web","cmd":"serve","env":{"PASSWORD":{"secret":"db"}},
//	"secrets":{"db":{"source":"store:a/db"},"key":{"source":"store:a/key","owner":"7:8","mode":"0440"}},
//	"container":{"type":"MESOS","volumes":[{"containerPath":"key","secret":"key"}]}}
func TestLoad_StoredSecretsFixture(t *testing.T) {
	w := loadFixture(t, "store-secrets.json")
	require.Len(t, w.waits, 1)
	require.Equal(t, []offer.SecretRef{{Name: "a/db", Variable: "PASSWORD"}, {Name: "a/key", Path: "key", Owner: "7:8", Mode: 0o440}}, w.waits[0].Task.Secrets)
}
