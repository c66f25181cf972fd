/** What a style element needs under the page's content security policy. */
export const nonce = document.querySelector("script")?.nonce ?? "";
