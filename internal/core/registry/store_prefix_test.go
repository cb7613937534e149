package registry

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/keptprefix"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// keepDigits is the fixture of the format in the log: it keeps "123456789".
const keepDigits = 0xa5_000009_cbf43926

func TestStore_KeepsAPrefixOrChangesNothing(t *testing.T) {
	require.Equal(t, uint64(keepDigits), keptprefix.Condition([]byte("1234"), []byte("56789")))
	l := newLog(t)
	f := l.ok(&AdmitFramework{}).Framework
	seq := uint64(1)
	l.stored(f, 1, seq, one("job", "123456789-old"), one("other", "987654321"), one("short", "123"))
	before := l.listed(f, 1)
	rewrite := func(key string) offer.Reason {
		seq++
		changes := append(one("with", "it"), keyvalue.Change{Key: key, Value: []byte("-new"), If: keepDigits})
		return l.stored(f, 1, seq, changes)[0].Reason
	}

	require.Equal(t, offer.ReasonConditionFailed, rewrite("job"), "an older master would refuse it")
	l.ok(&SetLevel{Level: prefixLevel})
	for _, key := range []string{"other", "short", "missing", "jo"} {
		require.Equal(t, offer.ReasonConditionFailed, rewrite(key), key)
	}
	require.Equal(t, before, l.listed(f, 1))
	require.Equal(t, offer.ReasonNone, rewrite("job"))
	require.Equal(t, "job=123456789-new@4 other=987654321@2 short=123@3 with=it@4 ", l.listed(f, 1))
}
