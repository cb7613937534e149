package backups

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
)

// SecretDigests returns Head.SecretDigests for the replicas' secrets.
func SecretDigests(secrets []string) (digests []string) {
	for _, secret := range secrets {
		digests = append(digests, keyedDigest([]byte(secret), "meros-replica-secret"))
	}
	slices.Sort(digests)
	return digests
}

// SecretsTag returns Info.SecretsTag. The leader cannot read a head, so it compares these. The series'
// salt keeps a reader of the place from testing guesses.
func SecretsTag(salt []byte, secrets []string) string {
	return keyedDigest(salt, "secrets "+strings.Join(SecretDigests(secrets), " "))[:16]
}

// FitsSecrets reports whether the backup's replicas had one of the secrets, or the backup does not say.
func (h Head) FitsSecrets(secrets []string) bool {
	known := func(digest string) bool { return slices.Contains(h.SecretDigests, digest) }
	return len(h.SecretDigests) == 0 || slices.ContainsFunc(SecretDigests(secrets), known)
}

func keyedDigest(key []byte, text string) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(text))
	return hex.EncodeToString(mac.Sum(nil))
}
