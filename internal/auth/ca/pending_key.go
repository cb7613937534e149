package ca

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/meros-project/meros/internal/storage/datadir"
)

// joinKeyPrefix begins the name of a file like pendingKeyFile, which has the key of an unfinished join.
const joinKeyPrefix = "join-key-"

// joinKeyFile differs for each token and address, because the masters answer a key that they know
// with the subject of its first request.
func joinKeyFile(token Token, request Request) string {
	asked := fmt.Appendf(nil, "%q %q %q", token.ID, request.Address, request.Hosts)
	return joinKeyPrefix + IDOf(asked) + ".pem"
}

// removeJoinKeys ignores failures: a key that stays is as private as the credentials beside it.
func removeJoinKeys(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), joinKeyPrefix) {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// repeatableRequest is newRequest with a key that is stored before it is sent. A later process can
// then repeat a request whose answer was lost.
func repeatableRequest(path string) (*ecdsa.PrivateKey, []byte, error) {
	key, err := loadOrMakeKey(path)
	if err != nil {
		return nil, nil, err
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	return key, csr, err
}

func loadOrMakeKey(path string) (*ecdsa.PrivateKey, error) {
	text, _ := readFile(path)
	if block, _ := pem.Decode(text); block != nil {
		if key, err := x509.ParseECPrivateKey(block.Bytes); err == nil {
			return key, nil
		}
	}
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return nil, err
	}
	return key, datadir.WriteFile(path, encodePEM("EC PRIVATE KEY", der))
}
