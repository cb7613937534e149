package fileserver

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"net/http"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/offer"
)

// A signer makes and checks the references of one request. Setting up the key costs more than a signature.
type signer struct{ mac hash.Hash }

func (s *Server) newSigner() signer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return signer{hmac.New(sha256.New, s.rec.Key)}
}

func (s signer) sign(space string, c files.Content) files.Ref {
	s.mac.Reset()
	fmt.Fprintf(s.mac, "%s %s %s %d", c.Kind, space, c.Digest, c.Size)
	return files.Ref{Content: c, Space: space, MAC: hex.EncodeToString(s.mac.Sum(nil)[:16])}
}

// verify parses a reference that this cluster has signed.
func (s signer) verify(text offer.FileRef) (files.Ref, error) {
	ref, err := files.Parse(text)
	if err != nil {
		return ref, files.Errorf(http.StatusBadRequest, "%v", err)
	}
	if !hmac.Equal([]byte(s.sign(ref.Space, ref.Content).MAC), []byte(ref.MAC)) {
		return ref, files.Errorf(http.StatusForbidden, "its reference was changed, or is of another cluster")
	}
	return ref, nil
}
