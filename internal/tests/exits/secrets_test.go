//go:build integration

package exits

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSecretDelete_RefusesOneOfAControllersService(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.join("ash", permanent)
		for _, name := range []string{"used", "unused"} {
			_, err := c.try("value", "secret set "+name)
			require.NoError(t, err)
		}
		c.apply(`{kind: daemon, name: shop, spec: {copies: 1, secret: used}}`)

		_, err := c.try("", "secret delete used")
		require.ErrorContains(t, err, "is used by daemon/shop")
		c.run("secret delete unused")

		c.apply(`{kind: daemon, name: shop, spec: {copies: 1}}`)
		time.Sleep(2 * time.Minute) // the old copy stays during the new one's trial
		c.run("secret delete used")
	})
}
