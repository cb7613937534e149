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

// These are the fixture of a patch in the log. It turns "12-old-789" into "123456789!".
const (
	digitsPatch   = "\x00\x02\x043456\x07\x03\x01!"
	patchedDigits = 0xa6_00000a_4cad8e17
)

func TestStore_AppliesAPatchOrChangesNothing(t *testing.T) {
	patch, condition := keptprefix.Patch(keptprefix.Condition([]byte("12")), []byte("3456789!"), []keptprefix.Range{{At: 4, StoredAt: 7, Length: 3}})
	require.Equal(t, digitsPatch, string(patch))
	require.Equal(t, uint64(patchedDigits), condition)

	l := newLog(t)
	l.ok(&SetLevel{Level: patchLevel - 1})
	f := l.ok(&AdmitFramework{}).Framework
	seq := uint64(1)
	l.stored(f, 1, seq, one("job", "12-old-789"), one("other", "12-old-987"), one("short", "12"))
	before := l.listed(f, 1)
	rewrite := func(key, patch string) offer.Reason {
		seq++
		changes := append(one("with", "it"), keyvalue.Change{Key: key, Value: []byte(patch), If: patchedDigits})
		return l.stored(f, 1, seq, changes)[0].Reason
	}

	require.Equal(t, offer.ReasonConditionFailed, rewrite("job", digitsPatch), "an older master would refuse it")
	l.ok(&SetLevel{Level: patchLevel})
	for _, key := range []string{"other", "short", "missing"} {
		require.Equal(t, offer.ReasonConditionFailed, rewrite(key, digitsPatch), key)
	}
	for length := range len(digitsPatch) {
		require.Equal(t, offer.ReasonConditionFailed, rewrite("job", digitsPatch[:length]), "cut at %d", length)
	}
	require.Equal(t, before, l.listed(f, 1))
	require.Equal(t, offer.ReasonNone, rewrite("job", digitsPatch))
	require.Equal(t, "job=123456789!@4 other=12-old-987@2 short=12@3 with=it@4 ", l.listed(f, 1))
}
