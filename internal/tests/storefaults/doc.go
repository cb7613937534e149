// Package storefaults holds Marathon, Chronos, controllers and the launcher to the same conduct
// when their store fails.
package storefaults
