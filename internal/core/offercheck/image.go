package offercheck

import (
	"strings"

	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/internal/base/textcheck"
	"github.com/meros-project/meros/offer"
)

// DockerReference expands a name as Docker does: nginx becomes docker.io/library/nginx.
func DockerReference(image string) string {
	host, _, found := strings.Cut(image, "/")
	switch {
	case image == "" || strings.HasPrefix(image, "layout:") || strings.HasPrefix(image, "archive:"):
		return image
	case !found:
		return "docker.io/library/" + image
	case !strings.ContainsAny(host, ".:") && host != "localhost":
		return "docker.io/" + image
	}
	return image
}

// ValidateImage checks the form of an untrusted image reference; nil is valid. It does not check
// that the image exists.
func ValidateImage(i *offer.Image) error {
	switch {
	case i == nil:
		return nil
	case i.Reference == "":
		return fielderr.New("image.reference", "is empty (allowed: HOST/NAME:TAG, layout:/DIRECTORY or archive:/FILE)")
	case len(i.Reference) > offer.MaxReference:
		return fielderr.New("image.reference", "has %d bytes (allowed: at most %d)", len(i.Reference), offer.MaxReference)
	case textcheck.HasControl(i.Reference) || strings.Contains(i.Reference, " "):
		return fielderr.Value("image.reference", "%q: contains a space or a control character", i.Reference)
	case i.Pull > offer.PullNever:
		return fielderr.Value("image.pull", "%d: is not a pull policy (allowed: %s, %s, %s, %s)", i.Pull,
			offer.PullDefault, offer.PullAlways, offer.PullIfNotPresent, offer.PullNever)
	}
	return nil
}
