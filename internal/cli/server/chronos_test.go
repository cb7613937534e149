package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A service's start-up errors go to its log, and a URL from a secret's file may end in a newline.
func TestChronosFlags_MalformedWebhookStaysSecret(t *testing.T) {
	for _, url := range []string{"https://localhost/TOKEN\n", "localhost/TOKEN"} {
		for flag, f := range map[string]*chronosFlags{"--slack-url": {slack: url}, "--http-notification-url": {notify: url}} {
			_, err := f.notifiers()
			require.ErrorContains(t, err, flag)
			require.NotContains(t, err.Error(), "TOKEN")
		}
	}
}
