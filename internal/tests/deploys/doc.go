// Package deploys tests deploys of a service with real builds on three replicas. TestDeploys in
// framework/launcher tries many more edits in virtual time.
package deploys
