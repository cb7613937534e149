package work

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func FuzzParseSecretRef(f *testing.F) {
	for _, seed := range []string{"", "a", "a,env=X", "a,file=/k,owner=1:2,mode=0440", "a,file=k,mode=9", "a,env=X,file=k"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if ref, err := parseSecretRef(text); err == nil {
			assert.NotEqual(t, ref.Variable == "", ref.Path == "")
			assert.LessOrEqual(t, uint32(ref.Mode), uint32(0o777))
		}
	})
}
