// Package auth groups the ways in which a caller proves who it is: the certificate authority, the
// replicas' secret and single sign-on. It also has the state of the audit log. What a caller may
// do is in offer/access.
package auth
