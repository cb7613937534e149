// Package auth groups the ways in which a caller proves who it is: the certificate authority and
// single sign-on. What a caller may do is in offer/access.
package auth
