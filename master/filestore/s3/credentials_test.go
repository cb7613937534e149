package s3

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestKeyCache_RenewsEarlyAndOutlastsFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issued, hangs := 0, false
		c, err := newKeyCache(Config{Credentials: func(ctx context.Context) (Credentials, error) {
			if hangs {
				<-ctx.Done()
				return Credentials{}, context.Cause(ctx)
			}
			issued++
			return Credentials{AccessKey: fmt.Sprint(issued), SecretKey: offer.Secret("s"), Expires: time.Now().Add(10 * time.Minute)}, nil
		}})
		require.NoError(t, err)
		after := func(d time.Duration) string {
			time.Sleep(d)
			if err := c.renew(t.Context()); err != nil {
				return err.Error()
			}
			return c.current().AccessKey
		}
		require.Equal(t, "1", after(0))
		require.Equal(t, "1", after(4*time.Minute))
		require.Equal(t, "2", after(time.Minute))
		hangs = true
		require.Equal(t, "2", after(9*time.Minute))
		require.Contains(t, after(time.Minute), "no answer in 8s")
		hangs = false
		require.Equal(t, "3", after(minRenewInterval))
	})
}

func TestPut_RenewsKeysBetweenParts(t *testing.T) {
	var m mock
	key := "first"
	s := m.open(t, Config{Credentials: func(context.Context) (Credentials, error) {
		return Credentials{AccessKey: key, SecretKey: offer.Secret("s")}, nil
	}})
	content := io.MultiReader(strings.NewReader("abcd"), checkpoint(func() error {
		key = "second"
		s.clients.keys.due = time.Now()
		return io.EOF
	}), strings.NewReader("e"))
	require.NoError(t, s.Put(t.Context(), "k", 5, content))
	r, _ := m.lastRequest()
	require.Contains(t, r.Header.Get("Authorization"), "Credential=second/")
}

const printedKeys = `{"Version": 1, "AccessKeyId": "a", "SecretAccessKey": "hunter2", "SessionToken": "t", "Expiration": "2027-01-31T08:00:00Z"}`

func TestCommandCredentials(t *testing.T) {
	keys, err := CommandCredentials("echo", "\ufeff"+printedKeys+"\r")(t.Context())
	require.NoError(t, err)
	require.Equal(t, Credentials{"a", offer.Secret("hunter2"), offer.Secret("t"), time.Date(2027, 1, 31, 8, 0, 0, 0, time.UTC)}, keys)
	for script, want := range map[string]string{
		"echo hunter2":                "its output is malformed",
		"echo hunter2 >&2; exit 3":    "exit status 3",
		"head -c 100000 /dev/zero":    "too long",
		`echo "$0" | sed s/2027/x/`:   "its Expiration is malformed",
		`echo "$0" | sed 's/ 1,/2,/'`: `"Version": 1`,
	} {
		_, err := CommandCredentials("sh", "-c", script, printedKeys)(t.Context())
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func FuzzParseCredentials(f *testing.F) {
	f.Add([]byte(printedKeys))
	f.Fuzz(func(t *testing.T, text []byte) {
		keys, err := parseCredentials(text)
		require.Equal(t, err == nil, keys.complete())
	})
}
