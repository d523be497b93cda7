// The page is fetched instead of reloaded, so that the last figures stay when loadgen has ended.
(async () => {
  for (;;) {
    await new Promise((resume) => setTimeout(resume, 2000));
    if (document.hidden) continue;
    try {
      const text = await (await fetch(location.pathname)).text();
      const next = new DOMParser().parseFromString(text, "text/html");
      const parts = ["header div", "main"];
      if (!parts.every((part) => next.querySelector(part))) throw new Error("another page");
      for (const part of parts) document.querySelector(part).replaceWith(next.querySelector(part));
      document.title = next.title;
      document.dispatchEvent(new Event("plots"));
    } catch {
      const state = document.querySelector(".notice");
      state.className = "notice";
      state.textContent = "loadgen has ended or cannot be reached. These are the last figures seen, not its result.";
    }
  }
})();
