package console

// Handlers returns the routes behind authentication, by pattern.
var Handlers = new(Server).handlers
