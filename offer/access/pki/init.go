package pki

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/offer/access"
)

// ErrInitialized is returned by Init for a directory that has credentials already.
var ErrInitialized = errors.New("the directory has credentials already")

// InitConfig describes a new cluster's first master.
type InitConfig struct {
	// Dir, Address and Hosts are as in Config. Dir and Address are required.
	Dir, Address string
	Hosts        []string
	// Groups are those of the first master. For a node that is also a slave and runs frameworks, list
	// master, slave and framework. Defaults to master.
	Groups []string
	// Masters and Slaves are how many nodes may join with each token. They default to 2 and 100.
	Masters, Slaves int
	// TokenTTL is how long the tokens are valid. Defaults to 24 hours.
	TokenTTL time.Duration
	// CertLifetime is how long the nodes' certificates are valid. Defaults to 30 days.
	CertLifetime time.Duration
	// PermittedHosts are DNS domains and CIDR ranges. They become the authority's name constraints, so
	// that it can never certify another host. Defaults to no constraints.
	PermittedHosts []string
}

// InitTokens are the first join tokens of a cluster. Only their hashes are stored.
type InitTokens struct {
	// Master admits nodes with the first master's groups.
	Master string
	// Slave admits nodes with those groups, but slave in place of master.
	Slave string
	// Admin admits one operator, as principal admin in the groups admin and operator.
	Admin string
}

// Init creates a certificate authority and the first master's credentials in cfg.Dir; Open reads them.
// The tokens work as soon as that master leads.
func Init(cfg InitConfig) (InitTokens, error) {
	fail := func(err error) (InitTokens, error) { return InitTokens{}, fmt.Errorf("pki: init: %w", err) }
	switch {
	case cfg.Dir == "" || cfg.Address == "":
		return fail(errors.New("InitConfig.Dir and InitConfig.Address are required"))
	case ca.Exists(cfg.Dir):
		return fail(fmt.Errorf("%s: %w", cfg.Dir, ErrInitialized))
	}
	hosts, err := hostsOf(cfg.Address, cfg.Hosts)
	if err != nil {
		return fail(err)
	}
	masterGroups := ca.Union([]string{access.GroupMaster}, cfg.Groups)
	grants := []ca.Grant{
		{Groups: masterGroups, Uses: cmp.Or(cfg.Masters, 2), Lifetime: cfg.CertLifetime},
		{Groups: ca.Union([]string{access.GroupSlave}, masterGroups[1:]), Uses: cmp.Or(cfg.Slaves, 100), Lifetime: cfg.CertLifetime},
		{Groups: []string{access.GroupAdmin, access.GroupOperator}, Principal: "admin"},
	}
	tokens, byID := make([]ca.Token, len(grants)), map[string]ca.Grant{}
	for i := range grants {
		g := &grants[i]
		g.Kind, g.Note = ca.KindJoin, "made with the cluster"
		if err := g.Complete(cfg.TokenTTL, time.Now()); err != nil {
			return fail(err)
		}
		tokens[i] = g.NewToken()
		byID[tokens[i].ID] = *g
	}
	founder := ca.Subject{Principal: grants[0].Principal, Groups: grants[0].Groups, Hosts: hosts, Lifetime: grants[0].Lifetime}
	state, err := ca.Found(cfg.Dir, founder, cfg.Address, byID, cfg.PermittedHosts...)
	if err != nil {
		return fail(err)
	}
	for i := range tokens {
		tokens[i].Pin, tokens[i].Masters = state.Issuer(), state.Masters
	}
	return InitTokens{Master: tokens[0].String(), Slave: tokens[1].String(), Admin: tokens[2].String()}, nil
}

// RecoverAdmin returns a single-use join token for a principal in the groups admin and operator. It
// needs read access to a master's credentials in dir, and a leader, for which it waits until ctx ends.
// The audit log shows the call under the principal's name.
func RecoverAdmin(ctx context.Context, dir, principal string) (string, error) {
	fail := func(err error) (string, error) { return "", fmt.Errorf("pki: recover admin access: %w", err) }
	id, err := ca.Open(dir, nil)
	if err != nil {
		return fail(err)
	}
	groups := []string{access.GroupAdmin, access.GroupOperator}
	cfg, err := id.Impersonate(principal, append(groups, access.GroupMaster)...) // no policy can deny a master
	if err != nil {
		return fail(err)
	}
	client := ca.NewClient(cfg)
	defer client.Close()
	spec := TokenSpec{Join: true, Principal: principal, Groups: groups, TTL: time.Hour, Note: "recovered on a master"}
	var token Token
	err = ca.Retry(ctx, slog.New(slog.DiscardHandler), "", func() error { return client.Post(ctx, id.Masters(), "/access/tokens", spec, &token) })
	if err != nil {
		return fail(err)
	}
	return token.Token, nil
}
