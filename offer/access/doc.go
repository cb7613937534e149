// Package access decides who may do what in a cluster.
//
// An [Authenticator] turns a request into a [Principal]. An [Authorizer] says whether a principal may
// perform an [Action] on an [Object]. A [Checker] applies both to HTTP requests and writes the audit
// log; handlers behind it call [Allow] before they act and [Can] to filter what they show.
//
// See docs/access.md.
package access
