package controller

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/offer"
)

const (
	load  = Value[int]("load")
	runAs = Event[string]("run-as")
	idle  = Event[struct{}]("idle") // no pass takes it
)

// inputKind is scriptKind with an event that starts a task in the role that it names.
func inputKind() Kind[script, tally] {
	kind := scriptKind()
	kind.Inputs = []Input{load, runAs, idle}
	kind.Reconcile = func(o *scripted, p *Pass) error {
		if e, ok := runAs.Take(p); ok {
			p.Start(e.ID, "", script{Role: e.Payload}.task())
		}
		return follow(o, p)
	}
	return kind
}

func TestInputs_PassesAndLimits(t *testing.T) {
	s := simulate(t, 1, inputKind())
	s.apply("a", script{})
	passesAfter := func(value string) int64 {
		s.Run(time.Second)
		before := s.stats().Passes
		require.Nil(t, s.do(controllercore.Request{Verb: controllercore.SetValue, Name: "a", Input: "load", Payload: []byte(value)}).Err)
		s.Run(time.Second)
		return s.stats().Passes - before
	}
	require.EqualValues(t, 1, passesAfter("4"))
	first := s.get("a")
	require.Zero(t, passesAfter("4.0"))
	send := func(event, id, payload string) *offer.Refusal {
		return s.do(controllercore.Request{Verb: controllercore.SendEvent, Name: "a", Input: event, EventID: id, Payload: []byte(payload)}).Err
	}
	require.Nil(t, send("run-as", "no key", `""`))
	for _, id := range keys(63) {
		require.Nil(t, send("idle", id, ""))
	}
	s.restart()
	require.Nil(t, send("idle", "0", "{}"))
	require.ErrorContains(t, send("idle", "new", ""), "allowed: 64")
	now := s.get("a")
	require.Contains(t, now.Error, "the key is not valid")
	require.Len(t, now.Events, 64, "a failed pass consumes nothing")
	require.True(t, now.Values[0].Time.After(first.Values[0].Time))
	require.Equal(t, first.Metadata, now.Metadata)
	require.EqualValues(t, 1, now.Generation)

	s.remove("a", DeleteOptions{})
	require.Len(t, s.entries(), 1, "only the epoch")
	s.apply("a", script{})
	require.NotEqual(t, first.UID, s.get("a").UID)
	require.Empty(t, s.get("a").Values)
}

func TestHTTP_InputsAndLabels(t *testing.T) {
	l := startLive(t, inputKind(), clustertest.Config{Slaves: -1})
	for _, step := range [][3]string{
		{"PUT v1/objects/a/values/load", `{"value": 1}`, `^404`},
		{"PUT v1/objects/a", `{"spec": {}, "labels": {"a b": ""}}`, `^400.*the key .* is not valid`},
		{"PUT v1/objects/a", `{"spec": {}}`, `^201.*"uid":"\w+","created":"2`},
		{"PUT v1/objects/a", `{"spec": {}, "labels": {"team": "x"}}`, `"changed".*"generation":1`},
		{"PUT v1/objects/a", `{"spec": {}}`, `"unchanged".*"team":"x"`},
		{"PUT v1/objects/a", `{"spec": {}, "uid": "other"}`, `^409`},
		{"GET v1/objects?label=team=x&prefix=A", "", `"name":"a"`},
		{"GET v1/objects?label=team=x&label=more=", "", `"objects":\[\]`},
		{"GET v1/objects?label=team", "", `^400.*KEY=VALUE`},
		{"PUT v1/objects/a/values/LOAD", `{"value": 1}`, `^200.*created`},
		{"PUT v1/objects/a/values/load", `{"value": "x"}`, `^400.*value load .*a whole number`},
		{"PUT v1/objects/a/values/load", ``, `^400.*is missing`},
		{"PUT v1/objects/a/values/idle", `{"value": 1}`, `^400.*allowed: load`},
		{"POST v1/objects/a/events/idle", ``, `^200.*created`},
		{"POST v1/objects/a/events/run-as", `{"id": "1"}`, `^200.*created`},
		{"POST v1/objects/a/events/run-as", `{"id": "1", "payload": ""}`, `^200.*unchanged`},
		{"POST v1/objects/a/events/run-as", `{"id": "1", "payload": "x"}`, `^409`},
		{"POST v1/objects/a/events/run-as", `{"id": "1", "payload": 1.10}`, `^409`},
		{"POST v1/objects/a/events/run-as", `{"payload": "` + strings.Repeat("x", 5000) + `"}`, `^413`},
		{"GET v1/objects/a", "", `"values":\[{"name":"load","value":1.*"events":\[{"name":"idle"`},
	} {
		require.Regexp(t, step[2], l.ask(0, "", step[0], step[1]), step[0])
	}
	labels := map[string]string{"team": "y"}
	_, err := l.of[0].ApplyWith(l.ctx, "b", script{}, ApplyOptions{Labels: labels})
	require.NoError(t, err)
	found, err := l.of[0].Select(l.ctx, Filter{Labels: labels})
	require.NoError(t, err)
	require.Len(t, found, 1)
	require.Equal(t, labels, found[0].Labels)
}

func TestAdmitInput_TakesAScalarForAStringAsWritten(t *testing.T) {
	s := &schema{inputs: []Input{Event[string]("push")}}
	for _, text := range []string{"1234567", "12e4567", "1.10", "true"} {
		got, err := s.admitInput(controllercore.SendEvent, "push", []byte(text))
		require.NoError(t, err)
		require.Equal(t, `"`+text+`"`, string(got))
	}
	_, err := s.admitInput(controllercore.SendEvent, "push", []byte("[1]"))
	require.ErrorContains(t, err, "(allowed: a string)")
}
