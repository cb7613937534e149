package registry

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/errcode"

	"github.com/meros-project/meros/internal/base/httpclient"
)

// maxTokenAnswer bounds what is read of a token server's answer, in bytes.
const maxTokenAnswer = 128 << 10

// A loginClient sends requests without a body to one registry, and answers its challenges.
//
// The client of oras-go refuses every token server on a private address. Here the HTTP client
// decides which addresses may be reached, as it does for redirects.
type loginClient struct {
	client         *http.Client
	user, password string

	mu            sync.Mutex
	authorization string // the latest answer to a challenge
}

// newLoginClient takes over the client, and keeps its redirects from passing on a login.
func newLoginClient(client http.Client, user, password string) *loginClient {
	follow := client.CheckRedirect
	if follow == nil {
		follow = httpclient.Follow
	}
	client.CheckRedirect = func(req *http.Request, via []*http.Request) error {
		isElsewhere := func(r *http.Request) bool { return origin(r.URL) != origin(via[0].URL) }
		if isElsewhere(req) || slices.ContainsFunc(via, isElsewhere) {
			if req.Method == http.MethodPost {
				return errors.New("the token server redirects the login to another host or port")
			}
			req.Header.Del("Authorization") // net/http keeps it for another port, or a subdomain
		}
		return follow(req, via)
	}
	return &loginClient{client: &client, user: user, password: password}
}

func origin(u *url.URL) string {
	port := "80"
	if u.Scheme == "https" {
		port = "443"
	}
	return u.Scheme + "://" + strings.ToLower(u.Hostname()) + ":" + cmp.Or(u.Port(), port)
}

// Do implements remote.Client.
func (c *loginClient) Do(req *http.Request) (*http.Response, error) {
	resp, err := c.send(req)
	if err != nil || resp.StatusCode != http.StatusUnauthorized {
		return resp, err
	}
	if resp.Request != nil && origin(resp.Request.URL) != origin(req.URL) {
		return resp, nil // only the registry may ask for its login
	}

	var authorization string
	if bearer, ok := findChallenge(resp.Header, "Bearer"); ok {
		_ = resp.Body.Close()
		token, err := c.fetchToken(req.Context(), req.URL, bearer)
		if err != nil {
			return nil, fmt.Errorf("token server: %w", err)
		}
		authorization = "Bearer " + token
	} else if _, ok := findChallenge(resp.Header, "Basic"); ok && c.hasPassword() {
		_ = resp.Body.Close()
		authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(c.user+":"+c.password))
	} else {
		return resp, nil
	}

	c.mu.Lock()
	c.authorization = authorization
	c.mu.Unlock()
	return c.send(req)
}

func (c *loginClient) hasPassword() bool { return c.user != tokenUser && c.user+c.password != "" }

func (c *loginClient) send(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context())
	c.mu.Lock()
	if c.authorization != "" {
		req.Header.Set("Authorization", c.authorization)
	}
	c.mu.Unlock()
	return c.client.Do(req)
}

// fetchToken exchanges the login for a token, at the server that the registry's challenge names.
func (c *loginClient) fetchToken(ctx context.Context, registry *url.URL, challenge map[string]string) (string, error) {
	req, err := c.tokenRequest(ctx, registry, challenge)
	if err != nil {
		return "", err
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()

	var answer struct {
		Token       string         `json:"token"`
		AccessToken string         `json:"access_token"`
		Errors      errcode.Errors `json:"errors"`
	}
	_ = json.NewDecoder(io.LimitReader(resp.Body, maxTokenAnswer)).Decode(&answer) // judged by what it holds
	if resp.StatusCode != http.StatusOK {
		return "", &errcode.ErrorResponse{Method: req.Method, URL: req.URL, StatusCode: resp.StatusCode, Errors: answer.Errors}
	}
	token := cmp.Or(answer.AccessToken, answer.Token)
	if token == "" {
		return "", fmt.Errorf("%.200s gave no token (allowed: JSON of at most %d bytes)", req.URL.Redacted(), maxTokenAnswer)
	}
	return token, nil
}

func (c *loginClient) tokenRequest(ctx context.Context, registry *url.URL, challenge map[string]string) (*http.Request, error) {
	realm, err := url.Parse(challenge["realm"])
	if err != nil || realm.Scheme != "https" && realm.Scheme != registry.Scheme {
		return nil, fmt.Errorf("the registry names %.200q (allowed: an https URL, or http for a registry on http)", challenge["realm"])
	}
	scopes := auth.CleanScopes(append(auth.GetAllScopesForHost(ctx, registry.Host), strings.Fields(challenge["scope"])...))

	if c.user == tokenUser { // OAuth 2
		form := url.Values{"grant_type": {"refresh_token"}, "refresh_token": {c.password}, "client_id": {"meros"},
			"service": {challenge["service"]}, "scope": {strings.Join(scopes, " ")}}
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, realm.String(), strings.NewReader(form.Encode()))
		if err == nil {
			req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		}
		return req, err
	}

	query := realm.Query()
	if service := challenge["service"]; service != "" {
		query.Set("service", service)
	}
	query["scope"] = append(query["scope"], scopes...)
	realm.RawQuery = query.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, realm.String(), nil)
	if err == nil && c.hasPassword() {
		req.SetBasicAuth(c.user, c.password)
	}
	return req, err
}

// findChallenge returns the parameters of the WWW-Authenticate header with that scheme.
func findChallenge(header http.Header, scheme string) (parameters map[string]string, found bool) {
	for _, challenge := range header.Values("Www-Authenticate") {
		name, rest, _ := strings.Cut(challenge, " ")
		if !strings.EqualFold(name, scheme) {
			continue
		}
		parameters = map[string]string{}
		for rest != "" {
			name, rest, _ = strings.Cut(rest, "=")
			parameters[strings.ToLower(strings.Trim(name, " \t,"))], rest = cutValue(strings.TrimSpace(rest))
		}
		return parameters, true
	}
	return nil, false
}

// cutValue splits off a token or a quoted string.
func cutValue(text string) (value, rest string) {
	if !strings.HasPrefix(text, `"`) {
		value, rest, _ = strings.Cut(text, ",")
		return strings.TrimSpace(value), rest
	}

	var unquoted []byte
	for i := 1; i < len(text); i++ {
		if text[i] == '"' {
			return string(unquoted), text[i+1:]
		}
		if text[i] == '\\' && i+1 < len(text) {
			i++
		}
		unquoted = append(unquoted, text[i])
	}
	return "", ""
}
