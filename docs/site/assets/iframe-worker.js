// The search runs in a web worker, which browsers do not start on a page that was opened from a file.
// There, this class runs the worker's script in a hidden frame instead.
if (location.protocol === "file:") {
  window.Worker = class {
    #frame = document.createElement("iframe");
    #loaded;

    constructor(address) {
      this.#frame.hidden = true;
      document.body.append(this.#frame);
      const scope = this.#frame.contentWindow;
      scope.postMessage = (data) => this.onmessage?.({ data });

      const script = scope.document.createElement("script");
      script.src = new URL(address, document.baseURI);
      script.onerror = (error) => this.onerror?.(error);
      this.#loaded = new Promise((resolve) => (script.onload = resolve));
      scope.document.head.append(script);
    }

    async postMessage(data) {
      await this.#loaded;
      const scope = this.#frame.contentWindow;
      scope.onmessage({ data: scope.structuredClone(data) });
    }

    terminate() {
      this.#frame.remove();
    }
  };
}
