// Package signinlink makes a sign-in link lead to a page of the web console. It is a separate package
// so that the command need not link the console.
package signinlink

import (
	"fmt"
	"net/url"
	"path"
	"strings"
)

// A Page is the address of a page of the console.
type Page struct{ address *url.URL }

// ParsePage reads an address as a browser shows it.
func ParsePage(address string) (Page, error) {
	u, err := url.Parse(address)
	if err == nil && strings.HasSuffix(u.Path, "/ui") {
		u = u.JoinPath("/")
	}
	isWeb := err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.User == nil
	if !isWeb || path.Base(path.Dir(u.Path)) != "ui" {
		return Page{}, fmt.Errorf("the address is %.120q (allowed: that of a page of the console, such as https://HOST:PORT/ui/tasks)", address)
	}
	return Page{u}, nil
}

// Link moves a sign-in link to the page's host, because a browser binds the session to that host,
// and makes it end at the page.
func (p Page) Link(signIn string) (string, error) {
	u, err := url.Parse(signIn)
	if err != nil {
		return "", err
	}
	query := u.Query()
	if !query.Has("code") { // the browser needs no session
		return p.address.String(), nil
	}
	if u.Scheme == "https" && p.address.Scheme != "https" {
		return "", fmt.Errorf("the address begins with %s (allowed: https, since the cluster uses TLS)", p.address.Scheme)
	}

	_, name := path.Split(p.address.Path)
	if name != "" {
		query.Set("to", strings.TrimSuffix(name+"?"+p.address.RawQuery, "?"))
	}
	return p.address.ResolveReference(&url.URL{Path: "signin", RawQuery: query.Encode()}).String(), nil
}
