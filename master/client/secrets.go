package client

import (
	"context"
	"fmt"
	"net/http"

	"github.com/meros-project/meros/offer"
)

// SetSecret creates or replaces a stored secret of 1 to offer.MaxSecret bytes. Tasks name it in
// offer.Task.Secrets. Running tasks keep the value that they started with.
func (c *Client) SetSecret(ctx context.Context, name string, value offer.Secret) (offer.SecretInfo, error) {
	var info offer.SecretInfo
	if err := offer.ValidateSecretName(name); err != nil {
		return info, err
	}
	if len(value) == 0 || len(value) > offer.MaxSecret {
		return info, fmt.Errorf("secret %q: has %d bytes (allowed: 1 to %d)", name, len(value), offer.MaxSecret)
	}
	err := c.Do(ctx, http.MethodPut, "/secrets/"+name, map[string]offer.Secret{"value": value}, &info)
	return info, err
}

// Secrets lists the stored secrets that the caller may use or change, by name. No call returns a value.
func (c *Client) Secrets(ctx context.Context) ([]offer.SecretInfo, error) {
	var answer struct{ Secrets []offer.SecretInfo }
	err := c.Do(ctx, http.MethodGet, "/secrets", nil, &answer)
	return answer.Secrets, err
}

// DeleteSecret deletes a stored secret. Running tasks keep its value.
func (c *Client) DeleteSecret(ctx context.Context, name string) error {
	if err := offer.ValidateSecretName(name); err != nil {
		return err
	}
	return c.Do(ctx, http.MethodDelete, "/secrets/"+name, nil, nil)
}
