package chronos

// Routes returns the handlers by pattern.
var Routes = (*Chronos).routes
