// Package cloudinit turns slave.yaml into the user data of a pool's machine, for the provider of any
// cloud.
package cloudinit

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/meros-project/meros/master/pool"
)

//go:embed slave.yaml
var slave string

// A Binary is where a machine downloads meros.
type Binary struct{ URL, SHA256 string }

// Validate returns an error unless the fields are safe to put into a shell command.
func (b Binary) Validate() error {
	if !regexp.MustCompile(`^https?://[\w.~:/?@&=+%,\[\]-]+$`).MatchString(b.URL) {
		return fmt.Errorf("the URL of meros is %.200q (allowed: an http or https URL, with special characters escaped)", b.URL)
	}
	if !regexp.MustCompile(`^[0-9a-fA-F]{64}$`).MatchString(b.SHA256) {
		return fmt.Errorf("the SHA-256 of meros is %.80q (allowed: 64 hexadecimal digits)", b.SHA256)
	}
	return nil
}

// UserData returns the cloud-config of the requested machine. Equal arguments give equal text. Flags
// are further ones of meros slave, each as --name=value. Only those that take a list may be repeated.
func UserData(r pool.Request, meros Binary, flags ...string) (string, error) {
	if err := meros.Validate(); err != nil {
		return "", err
	}
	if r.JoinToken == "" {
		return "", errors.New("the request has no join token (allowed: a cluster with the built-in certificate authority, from meros init)")
	}
	config := slaveConfig(r, flags)
	encode := func(v any) string { text, _ := json.Marshal(v); return string(text) } // JSON is YAML
	return strings.NewReplacer(
		`    content: ""`, "    content: "+encode(r.JoinToken)+"\n  - path: /etc/meros/pool.yaml\n    content: "+encode(encode(config)),
		"/meros slave ", "/meros slave --config /etc/meros/pool.yaml ",
		"https://example.org/meros", "--globoff --retry 5 '"+meros.URL+"'",
		`"SHA256  `, `"`+meros.SHA256+"  ",
	).Replace(slave), nil
}
