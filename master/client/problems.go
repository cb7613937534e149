package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/offer"
)

// A ClusterProblem is one entry in the masters' list of problems; see docs/reference/problems.md.
type ClusterProblem struct {
	offer.Problem
	// Framework reports the problem or owns its subject. It is empty for the cluster's own problems.
	Framework     offer.FrameworkID `json:"framework,omitempty"`
	FrameworkName string            `json:"framework_name,omitempty"`
}

// String returns the problem as a sentence, after the name of its framework.
func (p ClusterProblem) String() string {
	if p.Framework == "" || p.Kind == "framework" && p.Subject == string(p.Framework) {
		return p.Problem.String()
	}
	return p.FrameworkName + ": " + p.Problem.String()
}

// Problems returns the problems that the caller may see, most severe first. It needs no leader, unless
// the client has a Detector. If the leader's release keeps no list, Problems derives one from Summary
// and Masters, in no order and without advice.
func (c *Client) Problems(ctx context.Context) ([]ClusterProblem, error) {
	list, err := c.askForProblems(ctx)
	if !errors.Is(err, ErrNotFound) {
		return list, err
	}
	summary, err := c.Summary(ctx)
	if err != nil {
		if len(list) > 0 {
			return list, nil // a newer master has said that there is no leader
		}
		return nil, err
	}
	// Summary has found the leader, which may be newer than the masters that were asked.
	var answer problemList
	if err := c.Do(ctx, http.MethodGet, "/problems", nil, &answer); !errors.Is(err, ErrNotFound) {
		return answer.Problems, err
	}
	return c.deriveProblems(ctx, summary)
}

type problemList struct {
	Leader   string
	Problems []ClusterProblem
}

// askForProblems asks all masters, because one that is cut off knows no leader although there is one.
// ErrNotFound means that a master is older; the list is then what the others know without a leader.
func (c *Client) askForProblems(ctx context.Context) (partial []ClusterProblem, err error) {
	endpoints, err := c.discover(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := silence.Limit(ctx, c.cfg.Timeout)
	defer cancel()
	direct := &Client{cfg: c.cfg, direct: true, http: c.http} // whoever answers need not be the leader
	answers, failed := make(chan problemList, len(endpoints)), make(failures, len(endpoints))
	results, stop := probeAll(ctx, endpoints, func(ctx context.Context, e endpoint) error {
		var answer problemList
		err := direct.exchange(ctx, e, http.MethodGet, "/problems", nil, &answer)
		if err == nil {
			answers <- answer
		}
		return err
	})
	defer stop()
	for range endpoints {
		r := <-results
		failed[r.index] = r.err
		if r.err == nil {
			answer := <-answers
			if answer.Leader != "" {
				return answer.Problems, nil
			}
			partial = answer.Problems
		}
		if final(r.err) {
			defer time.AfterFunc(leaderProbeTimeout, cancel).Stop() // the others may hang
		}
	}
	if slices.ContainsFunc(failed, func(err error) bool { return errors.Is(err, ErrNotFound) }) {
		return partial, ErrNotFound
	}
	if i := slices.IndexFunc(failed, final); i < 0 {
		return nil, fmt.Errorf("no master answers: %w", failed)
	} else if partial == nil {
		return nil, failed[i]
	}
	return partial, nil
}

// deriveProblems is for leaders that keep no list.
func (c *Client) deriveProblems(ctx context.Context, s Summary) (list []ClusterProblem, err error) {
	masters, err := c.Masters(ctx)
	if err != nil {
		return nil, err
	}
	add := func(code string, severity offer.Severity, kind, subject, text string) {
		list = append(list, ClusterProblem{Problem: offer.Problem{Code: code, Severity: severity, Kind: kind, Subject: subject, Message: text}})
	}
	if !slices.ContainsFunc(s.Slaves, func(s Slave) bool { return s.State == "connected" }) {
		add("no-slaves", offer.SeverityCritical, "cluster", s.Cluster, "can start no task: no slave is connected")
	}
	if s.Brake {
		add("unreachable-held", offer.SeverityCritical, "cluster", s.Cluster, "has so many silent slaves that the leader has stopped marking them unreachable")
	}
	for _, m := range masters {
		if m.Unresponsive || !m.Leader && !final(c.probe(ctx, endpoint{host: m.Address}, "/health", leaderProbeTimeout)) {
			add("master-unreachable", offer.SeverityWarning, "master", m.Address, "does not answer")
		}
	}
	for _, slave := range s.Slaves {
		switch text := fmt.Sprintf("(%s) is %s", slave.Hostname, slave.State); slave.State {
		case "connected", "gone":
		case "unreachable":
			add("slave-unreachable", offer.SeverityWarning, "slave", string(slave.ID), text)
		default:
			add("slave-silent", offer.SeverityWarning, "slave", string(slave.ID), text)
		}
	}
	for _, f := range append(s.Frameworks, Framework{Connected: true, Problems: s.Problems}) {
		if !f.Connected {
			add("framework-disconnected", offer.SeverityWarning, "framework", string(f.ID), "("+f.Name+") is disconnected")
		}
		for _, p := range f.Problems {
			p.Code, p.Severity = "other", offer.SeverityWarning
			list = append(list, ClusterProblem{p, f.ID, f.Name})
		}
	}
	return list, nil
}
