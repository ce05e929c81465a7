// <rumormill-lab run="…">: embeds a run, the article or one of its figures in any page. `run` is a link, or `section=tree`, or
// `card=tree`. The dashboard is loaded from this script's directory on the first click. This is a classic script, because a
// cross-origin module requires CORS.

{
  const HERE = document.currentScript.src;
  const STYLE = new CSSStyleSheet();
  STYLE.replaceSync(`
    :host { display: block; height: 40rem; border: 1px solid #8886; border-radius: 8px; overflow: hidden }
    :host([hidden]) { display: none }
    button, iframe { display: block; width: 100%; height: 100%; border: 0 }
    button { background: #8881; color: inherit; font: inherit; cursor: pointer; outline-offset: -3px }
    button:hover { background: #8882 }
    button::before { content: ""; display: block; width: 2.5rem; height: 3rem; margin: 0 auto 1rem; background: currentColor;
      clip-path: polygon(0 0, 100% 50%, 0 100%) }`);

  class RumormillLab extends HTMLElement {
    static observedAttributes = ["run"];

    #button = document.createElement("button");

    constructor() {
      super();
      this.#button.append(Object.assign(document.createElement("slot"), { textContent: "Run the gossip simulation" }));
      this.#button.addEventListener("click", () => this.#load());
      this.attachShadow({ mode: "open" }).append(this.#button);
      this.shadowRoot.adoptedStyleSheets = [STYLE];
    }

    attributeChangedCallback() {
      this.shadowRoot.replaceChildren(this.#button);
    }

    #load() {
      const run = (this.getAttribute("run") || "section=random").trim();
      const section = /#\/(learn|cards)|^(card|section)=/.test(run) ? "learn" : "lab";
      const query = run.replace(/^.*#\/(lab|learn|cards)\??/, "");
      const frame = document.createElement("iframe");
      // Some hosts redirect `index.html` to an address without the slash and the query.
      frame.src = new URL(`./?embed#/${section}?${query}`, HERE);
      frame.title = this.textContent.trim() || "Gossip simulation";
      this.shadowRoot.replaceChildren(frame);
      frame.focus();
    }
  }

  if (!customElements.get("rumormill-lab")) customElements.define("rumormill-lab", RumormillLab);
}
