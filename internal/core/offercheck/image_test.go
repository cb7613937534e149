package offercheck_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

func TestImagesOfStrangersAreChecked(t *testing.T) {
	require.NoError(t, offercheck.ValidateImage(nil))
	require.NoError(t, offercheck.ValidateImage(&offer.Image{Reference: "docker.io/library/busybox:1"}))
	require.ErrorContains(t, offercheck.ValidateImage(&offer.Image{}), "is empty")
	require.ErrorContains(t, offercheck.ValidateImage(&offer.Image{Reference: "a\nb"}), "control character")
	require.ErrorContains(t, offercheck.ValidateImage(&offer.Image{Reference: strings.Repeat("a", 1025)}), "1025 bytes")
}

func TestImagesOfDockersUsersHaveDockersRegistry(t *testing.T) {
	for image, want := range map[string]string{"nginx": "docker.io/library/nginx", "me/app:1": "docker.io/me/app:1", "quay.io/me/app": "quay.io/me/app",
		"localhost:5000/x": "localhost:5000/x", "layout:/images/x": "layout:/images/x", "": ""} {
		require.Equal(t, want, offercheck.DockerReference(image))
	}
}
