package ca

import "encoding/hex"

// TokenFrom is NewToken for a token that must be made again: it is taken from at least 24 secret bytes.
func (g *Grant) TokenFrom(secret []byte) Token {
	t := Token{ID: hex.EncodeToString(secret[:idBytes]), Secret: hex.EncodeToString(secret[idBytes : idBytes+secretBytes])}
	g.Hash = hashOf(t.Secret)
	return t
}
