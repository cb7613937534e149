// Applies the chosen theme before the first paint. Modules run too late for that.
try {
  const theme = localStorage.getItem("meros-theme");
  if (theme) document.documentElement.dataset.theme = theme;
} catch {
  // Storage is blocked: the system's theme applies.
}
