// Package launcherapi has the parts of the launcher's HTTP API that only our own programs use: the label
// by which clients find a launcher, and the call by which a job acts on itself.
package launcherapi

import "github.com/meros-project/meros/offer"

// Label is the key of the framework label by which a launcher on a node says that it serves the HTTP
// API at its web address.
const Label = "meros.jobs-api"

// A BulkResult answers a request that changes all jobs of a filter.
type BulkResult struct {
	Count int `json:"count"`
	// Refused counts the selected jobs that could not be retried, and FirstRefusal says why for the oldest.
	Refused      int    `json:"refused,omitempty"`
	FirstRefusal string `json:"first_refusal,omitempty"`
}

// OwnPath is the route at which a job acts on itself, with POST and an OwnRequest. It needs no other
// credentials than the token in that.
const OwnPath = "/v1/own"

// An OwnRequest is what a running job asks about itself. The answer to OwnView is a job.Job.
type OwnRequest struct {
	// Token is what the launcher has given the job in MEROS_JOB_TOKEN.
	Token string `json:"token"`
	// Attempt is the caller's MEROS_ATTEMPT, so that one that was replaced leaves its successor alone.
	Attempt int       `json:"attempt"`
	Action  OwnAction `json:"action"`
	// Signal is for OwnSignal.
	Signal offer.Signal `json:"signal,omitzero"`
}

// An OwnAction is something that a job's token allows.
type OwnAction string

// The actions.
const (
	OwnView    OwnAction = "view"
	OwnSignal  OwnAction = "signal"
	OwnRequeue OwnAction = "requeue"
)
