package admin

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access/pki"
)

// The values of --certificates.
const (
	revokeCertificates = "revoke"
	keepCertificates   = "keep"
)

func newTokenRevoke() *cobra.Command {
	var choice string
	cmd := cmdutil.ClientCommand("revoke ID", "Revoke a token, given its ID or the token itself", func(cmd *cobra.Command, c *client.Client, args []string) error {
		return revokeToken(cmd, c, args[0], choice)
	})
	cmd.Long = `Revoke a token, given its ID or the token itself.

Whoever has signed in with a join token has a certificate, which outlasts the token. Then the command revokes
the token, prints the commands that revoke the certificates, and exits with 1, unless --certificates decides.
That also works once the token is gone. Certificates of masters, slaves and frameworks always stay valid.`
	cmd.Flags().StringVar(&choice, "certificates", "", "`revoke` or keep the certificates that people got with a join token; by default they are listed")
	cmdutil.AddJSON(cmd)
	return cmd
}

func revokeToken(cmd *cobra.Command, c *client.Client, text, choice string) error {
	id := strings.ToLower(text)
	if token, err := ca.ParseToken(id); err == nil {
		id = token.ID
	}
	if !ca.IsID(id) { // it may be most of a secret, so it is neither shown nor sent
		return cmdutil.Usagef("ID: must be 16 hexadecimal digits, as meros token lists them, or a whole token")
	}
	if choice != "" && choice != revokeCertificates && choice != keepCertificates {
		return cmdutil.BadFlag("certificates", choice, "is not valid (allowed: revoke, keep)")
	}

	// The token goes first, so that nobody signs in after the certificates were listed.
	mayHavePeople := maySignInPeople(cmd, c, id)
	gone := c.Do(cmd.Context(), http.MethodDelete, tokensPath+"/"+id, nil, nil)
	if refusal, ok := errors.AsType[*client.Error](gone); gone != nil && (!ok || refusal.Reason != offer.ReasonUnknownID) {
		return gone
	}
	var people []pki.Certificate
	var unknown error
	if mayHavePeople {
		people, unknown = peopleFrom(cmd, c, id)
	}

	switch {
	case gone != nil && len(people) == 0:
		return gone
	case unknown != nil && choice != keepCertificates:
		return fmt.Errorf("revoked token %s, but cannot tell whether somebody has signed in with it; "+
			"whoever may run meros ca can repeat this: %w", id, unknown)
	case len(people) > 0 && choice == "":
		return stillSignedIn(id, people)
	}
	return settleCertificates(cmd, c, id, people, choice)
}

// maySignInPeople is false for a token that is known to be unused, a bearer token or a node's.
// Revoking these needs no right to list certificates.
func maySignInPeople(cmd *cobra.Command, c *client.Client, id string) bool {
	var answer struct{ Tokens []pki.Token }
	_ = c.Do(cmd.Context(), http.MethodGet, tokensPath, nil, &answer) // the revocation reports the failure
	return !slices.ContainsFunc(answer.Tokens, func(t pki.Token) bool {
		return t.ID == id && (t.Kind != ca.KindJoin || ca.IsNode(t.Groups) || t.Unused)
	})
}

// peopleFrom returns the valid certificates that a token has issued to others than nodes.
func peopleFrom(cmd *cobra.Command, c *client.Client, token string) ([]pki.Certificate, error) {
	status, err := caStatus(cmd, c)
	people := slices.DeleteFunc(status.Certificates, func(cert pki.Certificate) bool {
		isValid := !cert.Revoked && !cert.Ended
		return cert.Token != token || !isValid || ca.IsNode(cert.Groups)
	})
	return people, unlessUnsupported(err)
}

func stillSignedIn(id string, people []pki.Certificate) error {
	var commands []string
	for _, cert := range people {
		commands = append(commands, "meros ca revoke "+cert.ID)
	}
	return fmt.Errorf("token %s is revoked, but %s has signed in with it and stays signed in; repeat this with --certificates revoke "+
		"or --certificates keep, or run: %s", id, people[0].Principal, strings.Join(commands, "; "))
}

// settleCertificates revokes or keeps the certificates from a token, and prints the result.
func settleCertificates(cmd *cobra.Command, c *client.Client, id string, people []pki.Certificate, choice string) error {
	result := struct {
		ID      string   `json:"id"`
		Revoked []string `json:"revoked_certificates,omitempty"`
		Kept    []string `json:"kept_certificates,omitempty"`
	}{ID: id}
	for _, cert := range people {
		if choice == keepCertificates {
			result.Kept = append(result.Kept, cert.ID)
			cmdutil.PrintLine(cmdutil.TextOut(cmd), "kept certificate %s of %s", cert.ID, cert.Principal)
			continue
		}
		if err := c.Do(cmd.Context(), http.MethodDelete, "/ca/certificates/"+cert.ID, nil, nil); err != nil {
			return fmt.Errorf("revoked token %s, but not its certificate %s: %w", id, cert.ID, err)
		}
		result.Revoked = append(result.Revoked, cert.ID)
		cmdutil.PrintLine(cmdutil.TextOut(cmd), "revoked certificate %s of %s", cert.ID, cert.Principal)
	}
	return cmdutil.PrintResult(cmd, result, "revoked token %s", id)
}
