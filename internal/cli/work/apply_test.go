package work

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestAppsArePickedByName(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"/shop/web": "/shop/web", "SHOP/WEB": "/shop/web", "web": "/web", "db": "/shop/db", "shop/d": "/shop/db",
		"shop": "is ambiguous: it matches /shop/db, /shop/web, /shop/web2", "x": "no such app", "/": "no such app", "/shop/d": "no such app"} {
		got, err := pickByName(&cobra.Command{Use: "delete"}, "app", name, []string{"/shop/db", "/shop/web", "/shop/web2", "/web"}, func(id string) string { return id })
		if strings.HasPrefix(want, "/") {
			require.Equal(t, want, got)
		} else {
			require.ErrorContains(t, err, want)
		}
	}
}
