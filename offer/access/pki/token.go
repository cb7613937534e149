package pki

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"
)

// A TokenSpec describes a token that is to be made. In JSON its durations are strings such as "24h".
type TokenSpec struct {
	// Join makes a token that is exchanged for a certificate. Defaults to a bearer token, which is sent
	// with each request.
	Join bool `json:"join,omitempty"`
	// Principal is the holder's name: 1 to 64 letters, digits and ._@-. Required, except that masters
	// and slaves default to "master" or "slave", and to "node" if they have several groups.
	Principal string `json:"principal,omitempty"`
	// Groups are the holder's groups, at most 16, such as access.GroupViewer. Defaults to none.
	Groups []string `json:"groups,omitempty"`
	// TTL is how long the token is valid. Defaults to 90 days, or 24 hours for a join token.
	TTL time.Duration `json:"-"`
	// Uses is how many certificates a join token is good for. Defaults to 1.
	Uses int `json:"uses,omitempty"`
	// CertLifetime is how long these certificates are valid. Defaults to 30 days for masters, slaves
	// and frameworks, and otherwise to a year.
	CertLifetime time.Duration `json:"-"`
	// Note says what the token is for, in at most 200 bytes. Defaults to none.
	Note string `json:"note,omitempty"`
}

type plainSpec TokenSpec

type specJSON struct {
	*plainSpec
	TTL          string `json:"ttl,omitempty"`
	CertLifetime string `json:"cert_lifetime,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (s TokenSpec) MarshalJSON() ([]byte, error) {
	return json.Marshal(specJSON{(*plainSpec)(&s), s.TTL.String(), s.CertLifetime.String()})
}

// UnmarshalJSON implements json.Unmarshaler. It refuses unknown fields.
func (s *TokenSpec) UnmarshalJSON(b []byte) (err error) {
	in := specJSON{(*plainSpec)(s), "0s", "0s"}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(&in); err != nil {
		return err
	}
	if s.TTL, err = time.ParseDuration(in.TTL); err != nil {
		return fmt.Errorf("ttl %.40q: must be a duration such as 24h", in.TTL)
	}
	if s.CertLifetime, err = time.ParseDuration(in.CertLifetime); err != nil {
		return fmt.Errorf("cert_lifetime %.40q: must be a duration such as 720h", in.CertLifetime)
	}
	return nil
}

// A Token describes a token that has not expired.
type Token struct {
	// ID names the token in the audit log and for revocation. It is not secret.
	ID string `json:"id"`
	// Token is the secret text. It is set only when the token is made.
	Token string `json:"token,omitempty"`
	// Kind is "bearer", "join", or for the console "sign-in" or "session".
	Kind      string    `json:"kind"`
	Principal string    `json:"principal"`
	Groups    []string  `json:"groups,omitempty"`
	Expires   time.Time `json:"expires"`
	// Uses is how many uses a join token has left.
	Uses int `json:"uses,omitempty"`
	// Unused is set for a join token for one use that still has it.
	Unused bool `json:"unused,omitempty"`
	// Creator is the principal that made the token.
	Creator string `json:"creator,omitempty"`
	Note    string `json:"note,omitempty"`
	// Warning is set when the token is made, if no rule of the policy names one of its groups.
	Warning string `json:"warning,omitempty"`
}

// A Status describes the built-in authority.
type Status struct {
	// Authorities are the trusted ones. The last one signs; a first one awaits retirement.
	Authorities []Authority `json:"authorities"`
	// Certificates are those that have not expired, or that can be renewed because the masters were off.
	Certificates []Certificate `json:"certificates"`
}

// An Authority is one generation of the built-in authority.
type Authority struct {
	// Fingerprint is the SHA-256 of its public key, in hexadecimal.
	Fingerprint string    `json:"fingerprint"`
	Expires     time.Time `json:"expires"`
	// PEM is its certificate.
	PEM string `json:"pem"`
}

// A Certificate is the newest certificate of one node or person.
type Certificate struct {
	// ID names the holder in the audit log and for revocation. It stays the same across renewals.
	ID        string   `json:"id"`
	Principal string   `json:"principal"`
	Groups    []string `json:"groups,omitempty"`
	// Address is the one that the node advertised when it joined.
	Address string `json:"address,omitempty"`
	// Token is the ID of the join token that its holder used, if any.
	Token string `json:"token,omitempty"`
	// Issuer is the Fingerprint of the authority that signed it.
	Issuer  string    `json:"issuer"`
	Expires time.Time `json:"expires"`
	Revoked bool      `json:"revoked,omitempty"`
	// Ended means that its slave was marked gone. Masters refuse it, and other nodes do if it is Revoked.
	Ended bool `json:"ended,omitempty"`
	// DepartedSlave is the ID of its slave, if that has left or was pruned. The certificate is valid,
	// but does not hold up the retirement of its authority.
	DepartedSlave string `json:"departed_slave,omitempty"`
}
