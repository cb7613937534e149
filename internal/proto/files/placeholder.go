package files

import (
	"crypto/sha256"
	"fmt"

	"github.com/meros-project/meros/offer"
)

// PlaceholderTree returns a well-formed reference without content, for what a simulated task leaves.
// Each pair of arguments gives another one.
func PlaceholderTree(what string, task offer.TaskID) offer.FileRef {
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(what+string(task))))
	return Ref{Content: Content{Kind: KindTree, Digest: digest, Size: 1}, Space: SpaceOf(""), MAC: digest[:32]}.Text()
}
